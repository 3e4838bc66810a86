#pragma once

#include <sys/types.h>

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace gossamer::experiment {

// The environment variable by which a run knows that it is an experiment's. It names the run's log folder.
inline constexpr const char* kRunVariable = "GOSSAMER_EXPERIMENT_RUN";

// A child process that makes a run, and does not outlive its parent.
class ChildProcess {
 public:
  // Starts the command without a shell, and appends its output to `log`. Throws RunError.
  ChildProcess(std::vector<std::string> command, std::filesystem::path log);
  // Stops the child and waits for it.
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  // Returns the exit code without waiting; nothing while the child runs, and 128 + N after signal N.
  std::optional<int> exit_code();
  // Asks the child to end with a checkpoint.
  void stop();
  // Returns the last line of the child's output, without the program's name.
  std::string last_output_line() const;

 private:
  std::filesystem::path log_;
  pid_t process_ = -1;
  bool is_stopping_ = false;
  std::optional<int> exit_code_;
};

// Returns a quiet command of this program with these settings.
std::vector<std::string> command_of(const std::string& name,
                                    const std::map<std::string, std::string>& settings);

// Returns the path of the running executable. Throws RunError.
std::filesystem::path program_path();

}  // namespace gossamer::experiment
