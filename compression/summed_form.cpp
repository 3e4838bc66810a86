#include "compression/summed_form.h"

#include <cstring>
#include <stdexcept>
#include <utility>
#include <vector>

#include "compression/methods.h"
#include "compression/tensor_ways.h"
#include "core/error.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kEveryClient = ~std::uint64_t{0};  // stands for the client's id in shared draws

class UncompressedSummedForm final : public SummedForm {
 public:
  explicit UncompressedSummedForm(ParameterLayout layout) : layout_(std::move(layout)) {}

  const ParameterLayout& layout() const noexcept override { return layout_; }
  std::size_t state_floats() const override { return 0; }
  FloatBuffer pack(FloatBuffer update, std::span<float>, Round) const override { return update; }
  FloatBuffer unpack(FloatBuffer mean, Round) const override { return mean; }

 private:
  ParameterLayout layout_;
};

struct SummedTensor {
  TensorSpec whole;
  std::unique_ptr<Method> method;  // the compressor, including residual and momentum
  std::size_t packed;              // the number of packed floats
};

std::vector<SummedTensor> summed_tensors(const Options& options, const ParameterLayout& layout) {
  const TensorWays ways(options);
  const Memories memories = memories_of(options.text("compression.up"), options);
  std::vector<SummedTensor> tensors;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (!tensor.travels() || tensor.size == 0) continue;
    const TensorWay way = ways.of(tensor);
    if (way == TensorWay::compressed) {
      auto method = make_up_method(options, tensor.shape);
      const std::size_t packed = method->summable_floats(tensor.size).value();
      tensors.push_back({tensor, with_memories(std::move(method), memories), packed});
    } else {
      const Memories own{false, way == TensorWay::dense ? memories.momentum : std::nullopt};
      tensors.push_back({tensor, with_memories(make_dense(), own), tensor.size});
    }
  }
  return tensors;
}

ParameterLayout packed_layout(const std::vector<SummedTensor>& tensors) {
  std::vector<TensorSpec> specs;
  specs.reserve(tensors.size());
  for (const SummedTensor& tensor : tensors)
    specs.push_back({tensor.whole.name, {static_cast<std::int64_t>(tensor.packed)}, 0, 0, tensor.whole.role});
  return ParameterLayout(std::move(specs));
}

class CompressedSummedForm final : public SummedForm {
 public:
  CompressedSummedForm(const Options& options, const ParameterLayout& layout)
      : tensors_(summed_tensors(options, layout)),
        packed_(packed_layout(tensors_)),
        floats_(layout.size()),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))) {
    for (const SummedTensor& tensor : tensors_)
      state_floats_ += tensor.method->state_floats(tensor.whole.size);
  }

  const ParameterLayout& layout() const noexcept override { return packed_; }
  std::size_t state_floats() const override { return state_floats_; }

  FloatBuffer pack(FloatBuffer update, std::span<float> state, Round round) const override {
    if (update.size() != floats_ || state.size() != state_floats_)
      throw std::logic_error("pack: a vector or a state of another layout");
    FloatBuffer packed(packed_.size());
    float* next = packed.data();
    Rng keys = round_rng(round);
    ByteBuffer payload;
    for (const auto& [whole, method, floats] : tensors_) {
      const std::size_t own = method->state_floats(whole.size), bytes = floats * sizeof(float);
      payload.resize(method->room_bytes(whole.size));
      const auto length = method->encode(std::span(update).subspan(whole.offset, whole.size),
                                         state.first(own), {keys.bits64(), round}, payload);
      if (!length) refuse_not_finite(whole.name);
      std::memcpy(next, payload.data() + *length - bytes, bytes);
      next += floats;
      state = state.subspan(own);
    }
    return packed;
  }

  FloatBuffer unpack(FloatBuffer mean, Round round) const override {
    if (mean.size() != packed_.size()) throw std::logic_error("unpack: a vector of another layout");
    FloatBuffer update(floats_, 0.0F);
    const float* next = mean.data();
    Rng keys = round_rng(round);
    ByteBuffer payload;
    for (const auto& [whole, method, floats] : tensors_) {
      const std::uint64_t key = keys.bits64();
      payload.resize(method->most_bytes(whole.size));
      const std::size_t bytes = floats * sizeof(float), head = payload.size() - bytes;
      if (head >= sizeof key) std::memcpy(payload.data(), &key, sizeof key);
      std::memcpy(payload.data() + head, next, bytes);
      method->add(payload, 1, std::span(update).subspan(whole.offset, whole.size));
      next += floats;
    }
    return update;
  }

 private:
  Rng round_rng(Round round) const {
    return {seed_, Purpose::compression, kEveryClient, static_cast<std::uint64_t>(round)};
  }

  std::vector<SummedTensor> tensors_;
  ParameterLayout packed_;
  std::size_t floats_;
  std::uint64_t seed_;
  std::size_t state_floats_ = 0;
};

bool is_summable(Options options, const std::string& name) {
  if (name == "none" || name == "auto") return name == "none";
  options.set("compression.up", name);
  constexpr std::int64_t kMatrix[] = {64, 64};
  const auto method = make_up_method(options, kMatrix);
  return method->traits().linear && method->summable_floats(kMatrix[0] * kMatrix[1]);
}

}  // namespace

std::optional<std::string> why_not_summable(const Options& options) {
  const std::string& chosen = options.text("compression.up");
  if (is_summable(options, chosen)) return std::nullopt;
  std::string names;
  for (const std::string& name : up_compressors().names()) {
    if (is_summable(options, name)) names += (names.empty() ? "" : ", ") + name;
  }
  return "compression.up = " + chosen +
         ": not linear, so the server would have to decode each update, which secure aggregation hides; "
         "expected one of " +
         names + "; in its place, fewer privacy.sum_bits save bytes too";
}

std::unique_ptr<SummedForm> make_summed_form(const Options& options, const ParameterLayout& layout) {
  if (const auto reason = why_not_summable(options)) throw ConfigError(*reason);
  if (!has_update_compressor(options))
    return std::make_unique<UncompressedSummedForm>(ParameterLayout(layout.tensors()));
  return std::make_unique<CompressedSummedForm>(options, layout);
}

}  // namespace gossamer
