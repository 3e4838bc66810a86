#include "gpu/libtorch/turn.h"

#include <ATen/Context.h>
#include <c10/core/DeviceGuard.h>
#include <torch/version.h>

#include <atomic>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "core/logging.h"

namespace gossamer {
namespace {

// Logs each libtorch warning once, instead of in every step, such as that of an LSTM with scattered weights.
class WarningsOnce final : public c10::WarningHandler {
 public:
#if TORCH_VERSION_MAJOR < 2
  using Guard = c10::Warning::WarningHandlerGuard;
  void process(const c10::SourceLocation&, const std::string& text, bool) override { log(text); }
#else
  using Guard = c10::WarningUtils::WarningHandlerGuard;
  void process(const c10::Warning& warning) override { log(warning.msg()); }
#endif

 private:
  void log(const std::string& text) {
    if (logged_.insert(text).second) log_warning("libtorch: " + text.substr(0, text.find('\n')));
  }

  std::set<std::string> logged_;
};

struct ProcessGpuState {
  std::recursive_mutex turns;  // recursive, since each pass takes a turn within that of its round
  WarningsOnce warnings;
  bool allows_tf32 = false;
  std::atomic<bool> trains_strictly = false;
};

ProcessGpuState& process_gpu_state() {
  static ProcessGpuState gpu;
  return gpu;
}

// Sets the process-wide TF32 flag, and returns its old value. Call it only in the thread's turn at the GPU.
bool allow_tf32(bool allows) {
  at::globalContext().setAllowTF32CuDNN(allows);
  at::globalContext().setAllowTF32CuBLAS(allows);
  return std::exchange(process_gpu_state().allows_tf32, allows);
}

// Sets the process-wide strict deterministic mode during the thread's turn, and returns its old value.
bool use_strict_mode(bool is_strict) {
  const bool was_strict = !at::globalContext().deterministicAlgorithmsWarnOnly();
  at::globalContext().setDeterministicAlgorithms(true, /*warn_only=*/!is_strict);
  return was_strict;
}

}  // namespace

class GpuTurn::Held {
 public:
  Held(at::Device device, std::optional<Precision> training)
      : device_(device),
        allowed_tf32_(allow_tf32(training.value_or(Precision::float32) != Precision::float32)),
        was_strict_(use_strict_mode(training && process_gpu_state().trains_strictly)) {}
  ~Held() {
    allow_tf32(allowed_tf32_);
    use_strict_mode(was_strict_);
  }

 private:
  std::scoped_lock<std::recursive_mutex> lock_{process_gpu_state().turns};
  WarningsOnce::Guard warnings_{&process_gpu_state().warnings};
  c10::DeviceGuard device_;
  bool allowed_tf32_, was_strict_;
};

void set_strict_determinism(bool is_strict) { process_gpu_state().trains_strictly = is_strict; }

GpuTurn::GpuTurn(at::Device device, std::optional<Precision> training)
    : held_(device.is_cpu() ? nullptr : std::make_unique<Held>(device, training)) {}

GpuTurn::~GpuTurn() = default;

void seed_gpu(at::Device device, std::uint64_t seed) {
  at::Generator generator = at::globalContext().defaultGenerator(device);
  const std::scoped_lock lock(generator.mutex());
  generator.set_current_seed(seed);
}

}  // namespace gossamer
