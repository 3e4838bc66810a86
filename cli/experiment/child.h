#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace gossamer::experiment {

// This program once more, in a process that does not outlive this one.
class Child {
 public:
  // Its output goes into `log`. Throws RunError.
  Child(std::vector<std::string> arguments, std::filesystem::path log);
  // Stops it and waits.
  ~Child();
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

  // Does not wait; 128 + its number after a signal.
  std::optional<int> exit_code();
  // Asks it to end with a checkpoint.
  void stop();
  // The last line of its output, without the program's name.
  std::string last_words() const;

 private:
  std::filesystem::path log_;
  pid_t process_ = -1;
  bool is_stopping_ = false;
  std::optional<int> exit_code_;
};

// The running executable. Throws RunError.
std::filesystem::path program_path();

}  // namespace gossamer::experiment
