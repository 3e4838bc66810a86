#include "peers/means/gradient_buckets.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

#include "client/trainers/foreign_state.h"
#include "compression/methods.h"
#include "compression/state_migration.h"
#include "core/settings/gradient_exchange.h"
#include "peers/means/gathered_residuals.h"

namespace gossamer {
namespace {

// Returns whether to apply momentum factor masking. At a high density it would reset each velocity within a
// few steps, and so remove the momentum.
bool uses_momentum_factor_masking(const Options& options) {
  constexpr double kLeastUnmaskedDensity = 0.01;
  const std::string& choice = options.text("compression.factor_masking");
  return choice == "on" ||
         (choice == "auto" && options.real("compression.dgc.density") < kLeastUnmaskedDensity);
}

// Compressed means of gradients, one per bucket. Their residuals are stored in the layout that a single
// compressor for the whole model would use.
class BucketMeans final : public GradientMeans {
 public:
  BucketMeans(const Options& options, const ParameterLayout& layout, std::vector<GradientBucket> buckets,
              std::optional<std::vector<std::size_t>> factored, const Topology& topology, Rank self,
              int world_size)
      : options_(options),
        tensors_(layout.tensors()),
        factored_(std::move(factored)),
        peers_(static_cast<float>(world_size)),
        masks_(uses_momentum_factor_masking(options)) {
    for (GradientBucket& plan : buckets) {
      auto mean = make_compressed_mean(options, plan.layout, topology, self, world_size, plan.form);
      for (const StatePiece& piece : mean->pieces())
        pieces_.push_back(
            {plan.offset + piece.begin, piece.size, kept_ + piece.state_begin, piece.state_size});
      kept_ += mean->left_out().size();
      FloatBuffer values(plan.layout.size());
      buckets_.push_back({std::move(plan), std::move(mean), std::move(values)});
    }
    const auto whole = up_compressors().make(options, layout);
    const std::vector<StatePiece> stored = whole->state_pieces();
    stored_floats_ = whole->state_floats();
    loading_ = StateMigration(stored, pieces_, kept_);
    storing_ = StateMigration(pieces_, stored, stored_floats_);
  }

  void begin_round(ClientId client, Round round, TrainingState& state) override {
    context_ = {.round = round};
    const bool has_short_parts = state.contains(Kept::short_part_residuals);
    const auto of_parts = state.extract(has_short_parts ? Kept::short_part_residuals : Kept::part_residuals);
    if (!of_parts)
      return restore(loading_.convert(kept_vector(state, Kept::residual, stored_floats_, client)));
    const GatheredResiduals old = gathered_residuals(
        options_, tensors_, factored_.value_or(std::vector<std::size_t>()), has_short_parts);
    if (of_parts.mapped().size() < old.floats) throw ForeignState(client);
    restore(StateMigration(old.pieces, pieces_, kept_).convert(of_parts.mapped()));
    for (const Bucket& bucket : buckets_) bucket.mean->treat_residual_as_gathered();
  }

  void end_round(TrainingState& state) override {
    FloatBuffer kept;
    for (const Bucket& bucket : buckets_)
      kept.insert(kept.end(), bucket.mean->left_out().begin(), bucket.mean->left_out().end());
    state[Kept::residual] = storing_.convert(kept);
  }

  std::span<float> room(std::size_t offset, std::size_t count) override {
    Bucket* const bucket = bucket_at(offset);
    if (bucket == nullptr) return {};
    return std::span(bucket->values).subspan(offset - bucket->plan.offset, count);
  }

  std::optional<Collective> written(std::size_t offset, bool has_gradient) override {
    Bucket& bucket = *bucket_at(offset);
    const std::size_t within = offset - bucket.plan.offset;
    const auto& tensors = bucket.plan.layout.tensors();
    const auto tensor =
        std::ranges::upper_bound(tensors, within, {}, &TensorSpec::offset) - tensors.begin() - 1;
    bucket.flags()[static_cast<std::size_t>(tensor)] = has_gradient ? 1 : 0;
    if (within > 0) return std::nullopt;
    ++context_.turn;
    bucket.mean->begin(bucket.values, 1, context_);
    return Collective{offset, bucket.floats(), bucket.mean->routes(), *bucket.mean};
  }

  Result<std::monostate> finish(std::size_t offset, const Use& use, std::span<float> velocity) override {
    Bucket& bucket = *bucket_at(offset);
    if (auto finished = bucket.mean->finish(); !finished) return finished;
    for (std::size_t i = 0; i < bucket.flags().size(); ++i) {
      const TensorSpec& tensor = bucket.plan.layout.tensors()[i];
      const std::span<float> sum = std::span(bucket.values).subspan(tensor.offset, tensor.size);
      for (float& value : sum) value *= peers_;
      if (bucket.flags()[i] > 0) use(offset + tensor.offset, sum);
    }
    if (masks_ && !velocity.empty()) zero_sent_velocity(*bucket.mean, velocity.subspan(offset));
    return std::monostate{};
  }

 private:
  struct Bucket {
    GradientBucket plan;
    std::unique_ptr<CompressedMean> mean;
    FloatBuffer values;

    std::size_t floats() const noexcept { return plan.layout.parameter_count(); }
    std::span<float> flags() { return std::span(values).subspan(floats()); }
  };

  void restore(std::span<const float> kept) {
    for (const Bucket& bucket : buckets_) {
      const std::size_t floats = bucket.mean->left_out().size();
      if (!bucket.mean->restore(kept.first(floats)))
        throw std::logic_error("GradientMeans: a residual of another length");
      kept = kept.subspan(floats);
    }
  }

  Bucket* bucket_at(std::size_t offset) {
    const auto found = std::ranges::upper_bound(buckets_, offset, {},
                                                [](const Bucket& b) { return b.plan.offset + b.floats(); });
    return found != buckets_.end() && found->plan.offset <= offset ? &*found : nullptr;
  }

  // Zeroes the velocity of the values that were sent, which are those with a zero residual.
  static void zero_sent_velocity(const CompressedMean& mean, std::span<float> velocity) {
    for (const StatePiece& piece : mean.pieces()) {
      const std::span<const float> residual = mean.left_out().subspan(piece.state_begin, piece.state_size);
      for (std::size_t i = 0; i < residual.size(); ++i) {
        if (residual[i] == 0) velocity[piece.begin + i] = 0;
      }
    }
  }

  const Options options_;
  const std::vector<TensorSpec> tensors_;
  const std::optional<std::vector<std::size_t>> factored_;
  const float peers_;
  const bool masks_;
  std::vector<Bucket> buckets_;
  std::vector<StatePiece> pieces_;  // the buckets' residuals, which have kept_ floats in all
  std::size_t kept_ = 0, stored_floats_ = 0;
  StateMigration loading_, storing_;
  MessageContext context_;
};

}  // namespace

Options gradient_compressor_options(Options options, bool has_own_loop) {
  if (!has_own_loop && is_sync_sgd(options) && options.text("compression.all_reduce") == "auto")
    options.set("compression.all_reduce", "fitted");
  if (corrects_client_momentum(options)) options.set("compression.momentum_correction", "off");
  return options;
}

std::vector<GradientBucket> gradient_buckets(const Options& options, const ParameterLayout& layout,
                                             const Topology& topology, int world_size,
                                             std::size_t floats_per_rank,
                                             const std::function<bool(const TensorSpec&)>& has_factors) {
  std::vector<GradientBucket> buckets;
  std::vector<TensorSpec> open;  // the bucket being filled, last tensor first
  std::size_t floats = 0;
  const auto close = [&] {
    if (std::exchange(floats, 0) == 0) return;
    const std::size_t offset = open.back().offset;
    std::ranges::reverse(open);
    open.push_back({"has gradient", {std::ssize(open)}, 0, 0, TensorRole::buffer});
    ParameterLayout part(std::exchange(open, {}));
    const MeanForm form = possible_form_of_compressed_mean(options, part, topology, world_size);
    const bool has_momentum = memories_of(options.text("compression.up"), options).momentum.has_value();
    if (form != MeanForm::plain || has_momentum) buckets.push_back({offset, std::move(part), form});
  };
  for (std::size_t i = layout.tensors().size(); i-- > 0;) {
    const TensorSpec& tensor = layout.tensors()[i];
    if (tensor.role != TensorRole::parameter || tensor.size == 0) continue;
    if (!has_factors(tensor)) {
      open.push_back(tensor);
      floats += tensor.size;
    }
    if (has_factors(tensor) || floats >= floats_per_rank * static_cast<std::size_t>(world_size)) close();
  }
  close();
  std::ranges::reverse(buckets);
  return buckets;
}

std::unique_ptr<GradientMeans> make_gradient_means(const Options& options, const ParameterLayout& layout,
                                                   std::vector<GradientBucket> buckets,
                                                   std::optional<std::vector<std::size_t>> factored,
                                                   const Topology& topology, Rank self, int world_size) {
  return std::make_unique<BucketMeans>(options, layout, std::move(buckets), std::move(factored), topology,
                                       self, world_size);
}

}  // namespace gossamer
