#include "models/torchscript/script_dropout.h"

#include <ATen/CPUGeneratorImpl.h>
#include <torch/torch.h>

#include <algorithm>
#include <utility>

#include "models/kernels/attention_kernels.h"

namespace gossamer {
namespace {

// Returns the thread's ScriptDraws. It is thread-local, since an operator gets nothing but its arguments.
ScriptDraws*& random_scope_of_thread() {
  thread_local ScriptDraws* draws = nullptr;
  return draws;
}

std::mutex& generator_mutex() {
  static std::mutex mutex;
  return mutex;
}

struct DropoutNode : torch::autograd::Function<DropoutNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x, std::int64_t key,
                            double p) {
    at::Tensor y = at::empty(x.sizes(), at::kFloat);
    apply_dropout_mask({static_cast<std::uint64_t>(key), p}, x.contiguous().data_ptr<float>(),
                       static_cast<std::size_t>(x.numel()), y.data_ptr<float>());
    context->saved_data["key"] = key;
    context->saved_data["p"] = p;
    return y;
  }

  // Applies the same mask as another autograd node, for modules that differentiate twice.
  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    return {apply(gradients[0], context->saved_data["key"].toInt(), context->saved_data["p"].toDouble()),
            at::Tensor(), at::Tensor()};
  }
};

}  // namespace

ScriptDraws::ScriptDraws(std::uint64_t seed, bool with_generator)
    : seed_(seed), keys_(seed, Purpose::augmentation) {
  if (with_generator) {
    turn_ = std::unique_lock(generator_mutex());
    at::Generator generator = at::detail::getDefaultCPUGenerator();
    const std::scoped_lock lock(generator.mutex());
    generator_before_ = generator.get_state();
    generator.set_current_seed(seed);
  }
  outer_ = std::exchange(random_scope_of_thread(), this);
}

ScriptDraws::~ScriptDraws() {
  random_scope_of_thread() = outer_;
  if (!turn_) return;
  at::Generator generator = at::detail::getDefaultCPUGenerator();
  const std::scoped_lock lock(generator.mutex());
  generator.set_state(generator_before_);
}

bool ScriptDraws::were_used() const {
  return keys_issued_ > 0 ||
         (turn_ && !at::equal(at::rand({4}), at::rand({4}, at::detail::createCPUGenerator(seed_))));
}

std::optional<std::uint64_t> ScriptDraws::next_key() {
  ScriptDraws* const draws = random_scope_of_thread();
  if (draws == nullptr) return std::nullopt;
  ++draws->keys_issued_;
  return draws->keys_.bits64();
}

at::Tensor script_dropout(const at::Tensor& x, double p, bool train) {
  // Takes a key only if 0 < p < 1: for other probabilities ATen draws nothing, or throws.
  const auto key = train && p > 0 && p < 1 && x.numel() > 0 ? ScriptDraws::next_key() : std::nullopt;
  if (!key) return at::dropout(x, p, train);
  const auto drop = [&](const at::Tensor& values) {
    return DropoutNode::apply(values, static_cast<std::int64_t>(*key), p);
  };
  if (x.is_cpu() && x.scalar_type() == at::kFloat && x.layout() == at::kStrided && x.is_contiguous())
    return drop(x);
  TORCH_CHECK(x.is_floating_point(), "dropout needs floating-point values, not ", x.scalar_type());
  return x * drop(at::ones(x.sizes(), at::kFloat)).to(x.device(), x.scalar_type());
}

at::Tensor script_feature_dropout(const at::Tensor& x, double p, bool train) {
  if (!train || p == 0 || x.dim() < 2) return at::feature_dropout(x, p, train);
  std::vector<std::int64_t> channels = x.sizes().vec();
  std::fill(channels.begin() + 2, channels.end(), 1);
  return x * script_dropout(at::ones(channels, x.options()), p, train);
}

}  // namespace gossamer
