// A stand-in for libtorch's CUDA device: two GPUs that compute on the CPU. Preload it, or link it.
// Operators refuse tensors of different devices, new memory holds NaN, and the host crashes if it reads that
// memory. A queued download arrives only when an event after it is asked for the second time. There is
// neither cuBLAS nor cuDNN.
//
//   STAND_IN_MIB      the memory of both GPUs together
//   STAND_IN_BREAK    from this operator on, all fail
//   STAND_IN_ERROR    with these words
//   STAND_IN_REPORT   a file that gets a line of counts whenever the host fetches something
//   STAND_IN_OPEN     the host may read the memory, as kernels on fibres must
#include <ATen/ATen.h>
#include <ATen/CPUGeneratorImpl.h>
#include <ATen/EmptyTensor.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <c10/core/CPUAllocator.h>
#include <torch/library.h>
#include <torch/version.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <fstream>

namespace gossamer::stand_in {
namespace {

constexpr c10::DeviceIndex kGpus = 2;
constexpr std::size_t kAlignment = 256;

std::int64_t limit_in(const char* variable) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? INT32_MAX : std::atoll(text);
}

// Added to each address, which makes it invalid.
std::uintptr_t far_offset() {
  static const std::uintptr_t offset = std::getenv("STAND_IN_OPEN") != nullptr ? 0 : std::uintptr_t{1} << 60U;
  return offset;
}

struct Counts {
  std::atomic<std::int64_t> held_bytes, peak_bytes, operators, fetched_bytes, sent_bytes, device_bits;
  std::atomic<std::int64_t> early_downloads;  // during a backward pass
  std::atomic<std::int64_t> blocking_copies, tf32_products, bfloat16_products, strict_products;
} counts;
thread_local c10::DeviceIndex current_gpu = 0;
thread_local bool is_autograds_thread = false;

struct Event {
  std::vector<std::pair<at::Tensor, at::Tensor>> downloads;  // each with what will arrive there
  int queries = 0;
};
thread_local Event next_event;

// Not at the exit, since the program ends without destructors.
void report() {
  const char* const file = std::getenv("STAND_IN_REPORT");
  if (file == nullptr) return;
  std::ofstream(file, std::ios::app) << getpid() << " devices=" << counts.device_bits
                                     << " operators=" << counts.operators << " peak=" << counts.peak_bytes
                                     << " fetched=" << counts.fetched_bytes << " sent=" << counts.sent_bytes
                                     << " early=" << counts.early_downloads
                                     << " blocking=" << counts.blocking_copies
                                     << " tf32=" << counts.tf32_products
                                     << " bfloat16=" << counts.bfloat16_products
                                     << " strict=" << counts.strict_products << '\n';
}

class Memory final : public c10::Allocator {
 public:
#if TORCH_VERSION_MAJOR < 2
  c10::DataPtr allocate(std::size_t bytes) const override { return take(bytes); }
#else
  c10::DataPtr allocate(std::size_t bytes) override { return take(bytes); }
  void copy_data(void*, const void*, std::size_t) const override { std::abort(); }
#endif

 private:
  struct Block {
    at::DataPtr memory;
    std::int64_t bytes;
  };

  static c10::DataPtr take(std::size_t bytes) {
    static const std::int64_t room = limit_in("STAND_IN_MIB") << 20U;
    const auto size = static_cast<std::int64_t>(bytes);
    TORCH_CHECK(counts.held_bytes + size <= room, "CUDA out of memory. Tried to allocate ", bytes, " bytes");
    auto block =
        std::make_unique<Block>(Block{c10::GetDefaultCPUAllocator()->allocate(bytes + kAlignment), size});
    std::memset(block->memory.get(), 0xFF, bytes + kAlignment);
    counts.peak_bytes = std::max<std::int64_t>(counts.peak_bytes, counts.held_bytes += size);
    counts.device_bits |= 1 << current_gpu;
    char* const begin = static_cast<char*>(block->memory.get());
    char* const aligned = begin + -reinterpret_cast<std::uintptr_t>(begin) % kAlignment;
    return {aligned + far_offset(), block.release(), give_back, {at::kCUDA, current_gpu}};
  }

  static void give_back(void* context) {
    const std::unique_ptr<Block> block(static_cast<Block*>(context));
    counts.held_bytes -= block->bytes;
  }
} memory;

// Ordinary memory, which its allocator marks.
class PinnedMemory final : public c10::Allocator {
 public:
#if TORCH_VERSION_MAJOR < 2
  c10::DataPtr allocate(std::size_t bytes) const override {
    return c10::GetDefaultCPUAllocator()->allocate(bytes);
  }
#else
  c10::DataPtr allocate(std::size_t bytes) override { return c10::GetDefaultCPUAllocator()->allocate(bytes); }
  void copy_data(void*, const void*, std::size_t) const override { std::abort(); }
#endif
} pinned_memory;

struct DeviceGuard final : c10::impl::DeviceGuardImplInterface {
  at::DeviceType type() const override { return at::kCUDA; }
  at::Device exchangeDevice(at::Device device) const override {
    return {at::kCUDA, std::exchange(current_gpu, device.index())};
  }
  at::Device getDevice() const override { return {at::kCUDA, current_gpu}; }
  void setDevice(at::Device device) const override { current_gpu = device.index(); }
  void uncheckedSetDevice(at::Device device) const noexcept override { current_gpu = device.index(); }
  c10::Stream getStream(at::Device device) const noexcept override {
    return c10::Stream(c10::Stream::DEFAULT, device);
  }
  c10::Stream getDefaultStream(at::Device device) const override { return getStream(device); }
  c10::Stream exchangeStream(c10::Stream stream) const noexcept override { return stream; }
  c10::DeviceIndex deviceCount() const noexcept override { return kGpus; }
  c10::Stream getStreamFromGlobalPool(at::Device device, bool) const override {
    return c10::Stream(c10::Stream::UNSAFE, device, 1);
  }
  void record(void** event, const c10::Stream&, c10::DeviceIndex, c10::EventFlag) const override {
    destroyEvent(*event, 0);
    *event = std::make_unique<Event>(std::exchange(next_event, {})).release();
  }
  bool queryEvent(void* event) const override {
    auto& [downloads, queries] = *static_cast<Event*>(event);
    if (++queries < 2) return false;
    for (const auto& [to, values] : std::exchange(downloads, {})) to.copy_(values);
    return true;
  }
  void destroyEvent(void* event, c10::DeviceIndex) const noexcept override {
    const std::unique_ptr<Event> owned(static_cast<Event*>(event));
  }
  void block(void*, const c10::Stream&) const override {}
};
C10_REGISTER_GUARD_IMPL(CUDA, DeviceGuard);

// As a real GPU's, it begins with another seed in each process.
const at::Generator& generator_of(c10::DeviceIndex gpu) {
  static const std::array<at::Generator, kGpus> generators{at::detail::createCPUGenerator(getpid()),
                                                           at::detail::createCPUGenerator(getpid())};
  return generators.at(gpu < 0 ? current_gpu : gpu);
}

// The same memory.
at::Tensor on_host(const at::Tensor& tensor) {
  if (tensor.is_cpu()) return tensor;
  if (tensor.numel() == 0) return at::empty(tensor.sizes(), tensor.scalar_type());
  return at::from_blob(static_cast<char*>(tensor.data_ptr()) - far_offset(), tensor.sizes(), tensor.strides(),
                       at::dtype(tensor.scalar_type()));
}

at::Tensor copy_to_device(const at::Tensor& tensor) {
  const at::Tensor dense = tensor.is_non_overlapping_and_dense() ? tensor : tensor.contiguous();
  at::Tensor copy =
      at::detail::empty_strided_generic(tensor.sizes(), dense.strides(), &memory,
                                        c10::DispatchKeySet(c10::DispatchKey::CUDA), tensor.scalar_type());
  on_host(copy).copy_(dense);
  return copy;
}

template <class Change>
c10::IValue with_tensors_changed(const c10::IValue& value, const Change& change) {
  if (value.isTensor()) return value.toTensor().defined() ? change(value.toTensor()) : value;
  if (!value.isList()) return value;
  const auto list = value.toList().copy();
  for (std::size_t i = 0; i < list.size(); ++i) list.set(i, with_tensors_changed(list.get(i), change));
  return list;
}

// One call of an operator, by the CPU's kernel.
class Call {
 public:
  explicit Call(const c10::OperatorHandle& op) : op_(op), name_(op.schema().name()) {}

  void run(torch::jit::Stack& stack) {
    const auto& arguments = op_.schema().arguments();
    const std::size_t first = stack.size() - arguments.size();
    for (std::size_t i = first; i < stack.size(); ++i) {
      if (stack[i].isDevice()) device_ = std::exchange(stack[i], at::Device(at::kCPU)).toDevice();
      stack[i] = with_tensors_changed(stack[i], [&](const at::Tensor& tensor) { return take(tensor); });
    }
    count(stack);
    check();
    const c10::OptionalDeviceGuard guard(device_);
    for (std::size_t i = 0; i < arguments.size(); ++i) {
      if (arguments[i].name() == "generator") stack[first + i] = generator_of(current_gpu);
    }
    const bool is_queued_download = is_queued_copy(stack) && given_[0].first.is_cpu();
    op_.callBoxed(&stack);
    if (is_queued_download) hold_back(given_[0].first);
    for (std::size_t i = first; i < stack.size(); ++i)
      stack[i] = with_tensors_changed(stack[i], [&](const at::Tensor& tensor) { return give(tensor); });
  }

 private:
  at::Tensor take(const at::Tensor& tensor) {
    if (tensor.is_cuda() && !device_) device_ = tensor.device();
    return given_.emplace_back(tensor, on_host(tensor)).second;
  }

  bool is_queued_copy(const torch::jit::Stack& stack) const {
    const auto is_pinned = [](const auto& given) {
      return given.first.storage().allocator() == &pinned_memory;
    };
    return name_ == "aten::copy_" && stack.back().toBool() && std::ranges::any_of(given_, is_pinned);
  }

  static void hold_back(const at::Tensor& download) {
    next_event.downloads.emplace_back(download, download.clone());
    std::memset(download.data_ptr(), 0xFF, download.nbytes());
    if (is_autograds_thread) ++counts.early_downloads;
  }

  void count(const torch::jit::Stack& stack) const {
    if (name_.ends_with("_backward")) is_autograds_thread = true;
    if (name_ == "aten::copy_") {
      const at::Tensor &to = given_[0].first, &from = given_[1].first;
      if (to.is_cpu() != from.is_cpu() && !is_queued_copy(stack)) ++counts.blocking_copies;
      if (from.is_cpu()) counts.sent_bytes += static_cast<std::int64_t>(from.nbytes());
    } else if (name_ == "aten::_local_scalar_dense" || name_ == "aten::equal" || name_ == "aten::nonzero") {
      ++counts.blocking_copies;
    } else if (name_ == "aten::_convolution") {
      if (stack.back().toBool()) ++counts.tf32_products;  // its own argument, whatever the process allows
    } else if (name_ == "aten::mm" || name_ == "aten::addmm") {
      if (!at::globalContext().deterministicAlgorithmsWarnOnly()) ++counts.strict_products;
      if (given_[0].first.scalar_type() == at::kBFloat16) {
        ++counts.bfloat16_products;
      } else if (at::globalContext().allowTF32CuBLAS() && at::globalContext().allowTF32CuDNN()) {
        ++counts.tf32_products;
      }
    }
  }

  void check() const {
    if (name_ == "aten::copy_") {
      if (!given_[0].first.is_cpu()) return;
      counts.fetched_bytes += static_cast<std::int64_t>(given_[0].first.nbytes());
      return report();
    }
    const bool indexes = name_ == "aten::index" || name_.find("index_put") != std::string::npos;
    for (std::size_t i = 0; i < given_.size(); ++i) {
      const at::Tensor& tensor = given_[i].first;
      TORCH_CHECK(tensor.is_cpu() ? tensor.dim() == 0 || (indexes && i > 0) : tensor.device() == device_,
                  name_, ": Expected all tensors to be on the same device");
    }
    if (name_ == "aten::_adaptive_avg_pool2d_backward")
      at::globalContext().alertNotDeterministic("adaptive pooling");
    if (name_ == "aten::addmm" && given_[0].first.dim() == 1) {
      TORCH_CHECK(reinterpret_cast<std::uintptr_t>(given_[0].first.data_ptr()) % 16 == 0,
                  "CUDA error: CUBLAS_STATUS_NOT_SUPPORTED for a bias that is not aligned");
    }
  }

  // An argument that the kernel has written stays the tensor that it was.
  at::Tensor give(const at::Tensor& result) const {
    for (const auto& [argument, view] : given_) {
      if (!result.is_same(view)) continue;
      if (argument.sizes() != view.sizes()) {
        const at::Tensor resized = copy_to_device(view);
        argument.unsafeGetTensorImpl()->set_storage_keep_dtype(resized.storage());
        argument.unsafeGetTensorImpl()->set_storage_offset(0);
        argument.unsafeGetTensorImpl()->set_sizes_and_strides(resized.sizes(), resized.strides());
      }
      return argument;
    }
    return copy_to_device(result);
  }

  const c10::OperatorHandle& op_;
  const std::string& name_;
  c10::optional<at::Device> device_;
  std::vector<std::pair<at::Tensor, at::Tensor>> given_;  // each with its view on the host
};

void compute(const c10::OperatorHandle& op, torch::jit::Stack* stack) {
  static const std::int64_t broken_from = limit_in("STAND_IN_BREAK");
  static const char* const error = std::getenv("STAND_IN_ERROR");
  TORCH_CHECK(++counts.operators < broken_from,
              "CUDA error: ", error != nullptr ? error : "unspecified launch failure");
  const at::AutoDispatchBelowADInplaceOrView below;
  Call(op).run(*stack);
}

void make_view(const c10::OperatorHandle& op, torch::jit::Stack* stack) {
  op.redispatchBoxed(c10::DispatchKeySet(c10::DispatchKey::CPU), stack);
}

// libtorch has the next two for CUDA alone. cuDNN would warn like this in each call.
std::tuple<at::Tensor, at::Tensor, at::Tensor> lstm_cell(const at::Tensor& input, const at::Tensor& hidden,
                                                         const at::Tensor& cell,
                                                         const c10::optional<at::Tensor>& input_bias,
                                                         const c10::optional<at::Tensor>& hidden_bias) {
  TORCH_WARN("the weights of an LSTM lie apart");
  const bool has_biases = input_bias && input_bias->defined();
  const auto gates = (has_biases ? input + hidden + *input_bias + *hidden_bias : input + hidden).chunk(4, 1);
  const at::Tensor next = gates[1].sigmoid() * cell + gates[0].sigmoid() * gates[2].tanh();
  return {gates[3].sigmoid() * next.tanh(), next, next};
}

std::tuple<at::Tensor, at::Tensor> gru_cell(const at::Tensor& input, const at::Tensor& hidden,
                                            const at::Tensor& state,
                                            const c10::optional<at::Tensor>& input_bias,
                                            const c10::optional<at::Tensor>& hidden_bias) {
  const bool has_biases = input_bias && input_bias->defined();
  const auto x = (has_biases ? input + *input_bias : input).chunk(3, 1);
  const auto h = (has_biases ? hidden + *hidden_bias : hidden).chunk(3, 1);
  const at::Tensor fresh = (x[2] + (x[0] + h[0]).sigmoid() * h[2]).tanh();
  return {fresh + (x[1] + h[1]).sigmoid() * (state - fresh), fresh};
}

void add_recurrent_cells(torch::Library& library) {
  library.impl("_thnn_fused_lstm_cell", lstm_cell);
  library.impl("_thnn_fused_gru_cell", gru_cell);
}

// A GPU rounds roots correctly, and MKL does not.
at::Tensor exact_root(const at::Tensor& x) { return x.to(at::kDouble).pow(0.5).to(x.scalar_type()); }

// The CPU's form would draw from the CPU's generator.
std::tuple<at::Tensor, at::Tensor> dropout(const at::Tensor& x, double p, c10::optional<bool>) {
  const at::Tensor kept = at::empty_like(x).bernoulli_(1 - p);
  return {x * kept / (1 - p), kept.to(at::kBool)};
}

}  // namespace

TORCH_LIBRARY_IMPL(_, CUDA, library) {
  library.fallback(torch::CppFunction::makeFromBoxedFunction<compute>());
}

TORCH_LIBRARY_IMPL(aten, AutogradCUDA, library) { add_recurrent_cells(library); }

TORCH_LIBRARY_IMPL(aten, CUDA, library) {
  // Their forms for any device would look for CUDA's kernels.
  for (const char* const name : {"copy_", "mse_loss", "convolution", "_convolution", "convolution_backward",
                                 "native_layer_norm", "native_group_norm"})
    library.impl(name, torch::CppFunction::makeFromBoxedFunction<compute>());
  for (const char* const name : {"as_strided", "view", "_reshape_alias", "unfold"})
    library.impl(name, torch::CppFunction::makeFromBoxedFunction<make_view>());
  library.impl("native_dropout", dropout);
  library.impl("sqrt", exact_root);
  add_recurrent_cells(library);
}

}  // namespace gossamer::stand_in

namespace at {

struct CUDAHooks final : CUDAHooksInterface {
  explicit CUDAHooks(CUDAHooksArgs) {}
  bool hasCUDA() const override { return true; }
  Allocator* getPinnedMemoryAllocator() const override { return &gossamer::stand_in::pinned_memory; }
  int getNumGPUs() const override { return gossamer::stand_in::kGpus; }
#if TORCH_VERSION_MAJOR < 2
  void initCUDA() const override {}
  const Generator& getDefaultCUDAGenerator(DeviceIndex gpu) const override {
    return gossamer::stand_in::generator_of(gpu);
  }
  bool hasPrimaryContext(std::int64_t) const override { return true; }
  void deviceSynchronize(std::int64_t) const override {}
#else
  void init() const override {}
  bool isBuilt() const override { return true; }
  bool isAvailable() const override { return true; }
  DeviceIndex deviceCount() const override { return gossamer::stand_in::kGpus; }
  const Generator& getDefaultGenerator(DeviceIndex gpu) const override {
    return gossamer::stand_in::generator_of(gpu);
  }
  bool hasPrimaryContext(DeviceIndex) const override { return true; }
  void deviceSynchronize(DeviceIndex) const override {}
#endif
};
REGISTER_CUDA_HOOKS(CUDAHooks);

}  // namespace at
