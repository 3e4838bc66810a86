#include "core/system/spare_cores.h"

namespace gossamer {
namespace {

thread_local SpareCores* spare_cores_of_thread = nullptr;

}  // namespace

SpareCores::SpareCores() noexcept { spare_cores_of_thread = this; }
SpareCores::~SpareCores() { spare_cores_of_thread = nullptr; }

void SpareCores::for_each(std::size_t count, const Task& task) {
  if (spare_cores_of_thread != nullptr && count > 1) return spare_cores_of_thread->share(count, task);
  for (std::size_t number = 0; number < count; ++number) task(number);
}

}  // namespace gossamer
