// Fragments follow Douillard et al.: Streaming DiLoCo with overlapping communication, 2025.
#include "peers/data_parallel/loop_buckets.h"

#include <algorithm>
#include <cstring>
#include <numeric>

#include "core/error.h"

namespace gossamer {
namespace {

// The share of its own values that a fragment keeps if training continued during its all-reduce.
constexpr float kOwnShare = 0.5F;
// Positions, from the end of a step's last input, of two flags: `void` discards the step, and `veto` leaves
// the residuals unchanged. Before them are a float per rank and one per declared tensor.
constexpr std::size_t kVoidFromEnd = 2, kVetoFromEnd = 1;

// Returns each tensor's bucket, filled from the last tensor as in a backward pass. Tiny tensors, such as
// those of norms, are often declared out of order; they go into the last bucket, and so delay no other.
std::vector<std::int32_t> buckets_by_bytes(std::span<const std::size_t> floats, std::size_t bucket_bytes) {
  std::vector<std::int32_t> buckets(floats.size(), -1);
  std::int32_t bucket = 0;
  for (std::size_t i = floats.size(), filled = 0; i-- > 0;) {
    const std::size_t bytes = floats[i] * sizeof(float);
    if (bytes <= bucket_bytes / 64) continue;
    if (filled > bucket_bytes / 2 && filled + bytes > bucket_bytes) {
      ++bucket;
      filled = 0;
    }
    buckets[i] = bucket;
    filled += bytes;
  }
  std::ranges::replace(buckets, -1, bucket);
  return buckets;
}

// Returns each tensor's fragment: the largest tensor first, each into the smallest fragment so far.
std::vector<std::int32_t> equal_fragments(std::span<const std::size_t> floats, std::size_t fragments) {
  const auto usable = static_cast<std::size_t>(std::ranges::count_if(floats, [](auto n) { return n > 0; }));
  if (fragments > std::max<std::size_t>(usable, 1))
    throw ConfigError("algorithm.diloco.fragments = " + std::to_string(fragments) + ": expected at most " +
                      std::to_string(usable) + ", the number of parameter tensors");
  std::vector<std::size_t> order(floats.size()), filled(fragments);
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, std::greater{}, [&](std::size_t i) { return floats[i]; });
  std::vector<std::int32_t> buckets(floats.size());
  for (const std::size_t i : order) {
    const auto smallest = std::ranges::min_element(filled);
    *smallest += floats[i];
    buckets[i] = static_cast<std::int32_t>(smallest - filled.begin());
  }
  return buckets;
}

}  // namespace

LoopBuckets::LoopBuckets(const Options& options, bool is_local, const LoopReplica::Model& model,
                         std::optional<std::size_t> bucket_bytes)
    : is_local_(is_local),
      is_whole_(!bucket_bytes),
      self_(static_cast<std::size_t>(options.integer("client.id"))),
      population_(static_cast<std::size_t>(options.integer("data.clients"))),
      bucket_of_(model.data.size()),
      overflows_(model.data.size()),
      known_overflows_(overflows_) {
  std::vector<std::size_t> floats(model.data.size());
  for (const TensorSpec& spec : model.tensors) {
    if (!is_whole_ && spec.role != TensorRole::parameter)
      throw LoopError(LoopError::Cause::tensor,
                      "tensor " + spec.name + ": buckets have no buffers; pass it as bytes");
    floats[model.indices.at(spec.name)] =
        std::accumulate(spec.shape.begin(), spec.shape.end(), std::size_t{1}, std::multiplies{});
  }
  const auto fragments = static_cast<std::size_t>(options.integer("algorithm.diloco.fragments"));
  std::vector<std::int32_t> chosen(floats.size());
  if (bucket_bytes)
    chosen = is_local ? equal_fragments(floats, fragments) : buckets_by_bytes(floats, *bucket_bytes);

  std::ranges::fill(bucket_of_, -1);
  std::vector<std::vector<TensorSpec>> specs(1);
  for (const TensorSpec& spec : model.tensors) {
    const std::size_t index = model.indices.at(spec.name);
    const auto bucket = static_cast<std::size_t>(bucket_of_[index] = chosen[index]);
    specs.resize(std::max(specs.size(), bucket + 1));
    specs[bucket].push_back(spec);
  }
  LoopReplica::Model part = model;
  for (std::vector<TensorSpec>& tensors : specs) {
    part.tensors = std::move(tensors);
    replicas_.emplace_back(options, is_local, part);
    part.frozen_checksum.clear();
  }
}

std::vector<const ParameterLayout*> LoopBuckets::layouts() const {
  std::vector<const ParameterLayout*> all;
  all.reserve(replicas_.size());
  for (const LoopReplica& replica : replicas_) all.push_back(&replica.layout());
  return all;
}

std::string LoopBuckets::terms() const {
  std::string all, lengths;
  for (const LoopReplica& replica : replicas_) {
    all += replica.terms();
    lengths += ' ' + std::to_string(replica.layout().parameter_count());
  }
  return all + (is_whole_ ? "" : "the sizes of the buckets =" + lengths + '\n');
}

LoopBuckets::Input LoopBuckets::add(std::size_t bucket, Data model, Data gradients, const Share& share) {
  if (bucket >= replicas_.size() || (is_local_ ? !added_.empty() : bucket != added_.size()))
    throw LoopError(LoopError::Cause::call, "bucket " + std::to_string(bucket) + " is out of order");
  LoopReplica& replica = replicas_[bucket];
  Input input{replica.input_floats(), {}};
  if (is_whole_ || is_local_) {
    input = Input::of(replica.all_reduce_input(model, gradients, share.weight));
  } else if (gradients == nullptr) {
    throw LoopError(LoopError::Cause::call, "gradients is null");
  } else {
    input.read = [this, &replica, share,
                  pointers = std::vector(gradients, gradients + bucket_of_.size())](std::span<float> vector) {
      has_finite_ |= replica.read_gradients(pointers.data(), share.weight, share.scale, vector, overflows_);
    };
  }
  if (!replica.is_uncompressed()) input.weight = share.weight;
  input.context.loss = share.loss;
  input.mean = bucket;
  if (added_.empty()) has_finite_ = false;
  added_.push_back(bucket);
  share_ = share;
  return input;
}

std::vector<LoopBuckets::Input> LoopBuckets::end(std::span<const std::byte> bytes, bool is_void) {
  if (added_.size() != (is_local_ ? 1 : replicas_.size()))
    throw LoopError(LoopError::Cause::call, "the step lacks bucket " + std::to_string(added_.size()));
  std::vector<Input> inputs;
  byte_count_ = bytes.size();
  if (!bytes.empty()) {
    bytes_.assign((bytes.size() + sizeof(float) - 1) / sizeof(float), 0.0F);
    std::memcpy(bytes_.data(), bytes.data(), bytes.size());
    inputs.emplace_back(Input::of(bytes_)).is_broadcast = true;
  }
  const auto read = [this, is_void](std::span<float> flags) {
    std::ranges::fill(flags, 0.0F);
    flags[self_] = share_.weight > 0 ? 2 : 1;
    std::ranges::copy(overflows_, flags.subspan(population_).begin());
    flags[flags.size() - kVoidFromEnd] = is_void ? 1 : 0;
    flags[flags.size() - kVetoFromEnd] = is_void || is_step_likely_skipped() ? 1 : 0;
  };
  inputs.emplace_back(Input{population_ + overflows_.size() + kVoidFromEnd, read}).has_veto = true;
  return inputs;
}

// Returns whether an overflow is likely to skip the step, which must then not change the residuals. A tensor
// that keeps overflowing is ignored: perhaps no optimizer reads it, and it would freeze all residuals.
bool LoopBuckets::is_step_likely_skipped() const {
  if (!has_finite_) return std::ranges::any_of(overflows_, std::identity{});
  return !std::ranges::equal(overflows_, known_overflows_, std::less_equal{});
}

LoopBuckets::Summary LoopBuckets::summary(Sums sums) const {
  const std::span<const float> flags = sums.back();
  Summary summary{
      std::vector<std::uint8_t>(bucket_of_.size()), {}, {}, flags[flags.size() - kVoidFromEnd] != 0};
  for (std::size_t i = 0; i < added_.size(); ++i) {
    std::ranges::transform(summary.has_gradient, replicas_[added_[i]].gradient_flags(sums[i]),
                           summary.has_gradient.begin(), std::bit_or<std::uint8_t>{});
  }
  for (const float flag : flags.first(population_)) summary.ranks.push_back(flag > 1 ? 2 : flag > 0 ? 1 : 0);
  if (byte_count_ > 0) summary.bytes = std::as_bytes(sums[added_.size()]).first(byte_count_);
  return summary;
}

void LoopBuckets::apply(Sums sums, Data model, Data gradients) {
  const std::span<const float> flags = sums.back();
  const bool is_void = flags[flags.size() - kVoidFromEnd] != 0;
  const std::span<const float> overflows = flags.subspan(population_, overflows_.size());
  for (std::size_t i = 0; i < added_.size() && !is_void; ++i)
    replicas_[added_[i]].apply(sums[i], model, gradients, is_local_ ? 1 : share_.scale,
                               share_.is_overlapped ? kOwnShare : 0, overflows);
  const bool has_any = std::ranges::any_of(overflows, std::identity{});
  for (std::size_t i = 0; i < overflows.size() && !is_void; ++i)
    known_overflows_[i] = has_any && known_overflows_[i] + overflows[i] > 0 ? 1 : 0;
  added_.clear();
}

// Packs each replica's state, preceded by its length. The training loop's own bytes go into the last one.
FloatBuffer LoopBuckets::pack(Data model, std::span<const std::byte> of_loop) const {
  FloatBuffer state;
  for (const LoopReplica& replica : replicas_) {
    const FloatBuffer part = replica.pack(model, &replica == &replicas_.back() ? of_loop : of_loop.first(0));
    const std::uint64_t floats = part.size();
    const std::size_t at = state.size();
    state.resize(at + sizeof floats / sizeof(float));
    std::memcpy(state.data() + at, &floats, sizeof floats);
    state.insert(state.end(), part.begin(), part.end());
  }
  return state;
}

std::vector<std::span<const float>> LoopBuckets::split_state(std::span<const float> state) const {
  constexpr std::size_t kPrefix = sizeof(std::uint64_t) / sizeof(float);
  std::vector<std::span<const float>> parts;
  while (parts.size() < replicas_.size() && state.size() >= kPrefix) {
    std::uint64_t floats = 0;
    std::memcpy(&floats, state.data(), sizeof floats);
    if (floats > state.size() - kPrefix) break;
    parts.push_back(state.subspan(kPrefix, floats));
    state = state.subspan(kPrefix + floats);
  }
  if (parts.size() < replicas_.size() || !state.empty())
    throw RunError("a member has sent a state of an invalid length");
  return parts;
}

std::span<const std::byte> LoopBuckets::loop_bytes_in_state(std::span<const float> state) const {
  const auto parts = split_state(state);
  std::span<const std::byte> bytes;
  for (std::size_t i = 0; i < parts.size(); ++i) bytes = replicas_[i].loop_bytes_in_state(parts[i]);
  return bytes;
}

void LoopBuckets::adopt(std::span<const float> state, Data model) {
  const auto parts = split_state(state);
  for (std::size_t i = 0; i < parts.size(); ++i) replicas_[i].adopt(parts[i], model);
  added_.clear();
}

FloatBuffer LoopBuckets::moments() const {
  FloatBuffer all;
  for (const LoopReplica& replica : replicas_) {
    const FloatBuffer own = replica.moments();
    all.insert(all.end(), own.begin(), own.end());
  }
  return all;
}

// Splits the moments among the replicas. Fragments are updated in turn, so only the last ones may lack any.
void LoopBuckets::restore(std::span<const float> moments) {
  for (LoopReplica& replica : replicas_) {
    const std::size_t most = &replica == &replicas_.back() ? moments.size() : replica.moment_floats();
    const std::size_t floats = std::min(moments.size(), most);
    replica.restore(moments.first(floats));
    moments = moments.subspan(floats);
  }
}

}  // namespace gossamer
