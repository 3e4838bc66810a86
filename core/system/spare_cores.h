#pragma once

#include <cstddef>
#include <functional>

namespace gossamer {

// While an object of this class lives, it runs the long loops of the thread that made it.
class SpareCores {
 public:
  using Task = std::function<void(std::size_t)>;

  SpareCores(const SpareCores&) = delete;
  SpareCores& operator=(const SpareCores&) = delete;

  // Calls task(0) to task(count - 1), in any order, and returns when all have ended. `task` must not throw.
  static void for_each(std::size_t count, const Task& task);

 protected:
  SpareCores() noexcept;
  virtual ~SpareCores();

 private:
  virtual void share(std::size_t count, const Task& task) = 0;
};

}  // namespace gossamer
