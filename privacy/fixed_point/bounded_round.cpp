// A round without distributed noise. Parameters, companions and statistics each have a bound on the weighted
// values, which follows the run.
#include <algorithm>
#include <cmath>
#include <limits>
#include <stdexcept>
#include <string>

#include "core/error.h"
#include "core/rng.h"
#include "privacy/fixed_point/bounded_encoding.h"
#include "privacy/fixed_point/residues.h"
#include "privacy/fixed_point/round_encodings.h"
#include "privacy/fixed_point/total_encoding.h"
#include "privacy/fixed_point/travelling_floats.h"
#include "privacy/noise_shares.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kLeastUnits = 8;  // per client; rounding then adds about a third to the variance
constexpr std::uint64_t kUnrotatedUnits = 1 << 16;  // so many have room for the peaks of a plain update
constexpr unsigned kStatisticsBits = 63;

constexpr double kMostSummedWeight = 0x1p32;
constexpr double kMostSummedCount = 0x1p38;  // samples, and their loss
constexpr double kMostFill = 0x1p20;         // a client's peak over the bound

// Indices of the totals. Then each group has its weight and its fill, and the statistics follow.
constexpr std::size_t kWeightTotal = 0, kSamplesTotal = 1, kLossTotal = 2, kWithoutLossTotal = 3;
constexpr std::size_t kGroupTotals = 4;

constexpr std::size_t kStatisticsGroup = 2;
constexpr std::size_t kGroups = 3;

// One group in one sum.
struct GroupRange {
  unsigned bits;
  double units;  // per client
  double bound;
  bool is_measured;
};

// The fill is the mean over the clients of their weighted peak, divided by the bound.
double next_bound(const GroupRange& range, double headroom, double fill, double shortfall) {
  if (fill == 0 && !range.is_measured) return 0;
  double bound = headroom * fill * range.bound;
  // A few heavy clients hardly move the mean, so the bound doubles if they do not fit, and falls slowly.
  if (range.is_measured) bound = std::max(bound, range.bound * (shortfall > kNotedShortfall / 10 ? 2 : 0.95));
  return std::clamp(bound, SumBounds::kLeast, SumBounds::kMost);
}

class BoundedRound final : public RoundEncoding {
 public:
  BoundedRound(const Options& options, const ParameterLayout& layout)
      : groups_{TravellingFloats(layout, TensorRole::parameter),
                TravellingFloats(layout, TensorRole::companion),
                TravellingFloats(layout, TensorRole::buffer)},
        floats_(layout.size()),
        bits_(secure_sum::settings_of(options).value().bits),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        uniform_(options.text("server.weighting") == "uniform") {
    const std::uint64_t clients = cohort_range(options).most;
    unsigned enough = bits_;
    while (BoundedEncoding::units_per_client(enough, clients) < kLeastUnits) ++enough;
    if (enough > bits_)
      throw ConfigError("privacy.sum_bits = " + std::to_string(bits_) + ": the sum of " +
                        std::to_string(clients) + " clients could overflow; expected at least " +
                        std::to_string(enough));
    rotates_ = BoundedEncoding::units_per_client(bits_, clients) < kUnrotatedUnits;
    if (const PrivacyPlan plan = privacy_plan(options); plan.placement == Placement::distributed)
      denominator_ = plan.denominator;
  }

  secure_sum::Shape shape(const SumBounds& bounds) const override {
    const bool is_measured = bounds.of[0] > 0 || bounds.of[1] > 0;
    return {static_cast<std::uint32_t>(groups_[0].size() + groups_[1].size()), is_measured ? bits_ : 32,
            static_cast<std::uint32_t>(kGroupTotals + 2 * kGroups + groups_[kStatisticsGroup].size())};
  }

  std::vector<std::byte> settings(const SumBounds& bounds) const override {
    return bytes_of_settings({bits_, seed_, uniform_ ? 1U : 0U, rotates_ ? 1U : 0U}, bounds.of);
  }

  std::optional<Fault> refuse(const SumRound& sum) const override {
    if (!sum.bounds.is_sane()) return malformed("a sum with invalid bounds");
    if (sum.clients == 0 || sum.clients > secure_sum::kMostClients ||
        BoundedEncoding::units_per_client(bits_, sum.clients) < kLeastUnits)
      return malformed("a sum of " + std::to_string(sum.clients) +
                       " clients could overflow privacy.sum_bits = " + std::to_string(bits_));
    return std::nullopt;
  }

  EncodedUpdate encode(std::span<const float> values, const UpdateInfo& info,
                       const SumRound& sum) const override {
    if (values.size() != floats_ || refuse(sum)) throw std::logic_error("encoding: another layout or sum");
    const secure_sum::Shape size = shape(sum.bounds);
    EncodedUpdate update{std::vector<std::uint32_t>(size.values), std::vector<std::uint64_t>(size.totals),
                         size.bits};
    const TotalEncoding weights(sum.clients, kMostSummedWeight), counts(sum.clients, kMostSummedCount);
    update.totals[kWeightTotal] = weights.encode(info.weight);
    update.totals[kSamplesTotal] = counts.encode(static_cast<double>(info.samples));
    const double loss = info.samples > 0 ? info.train_loss * static_cast<double>(info.samples) : 0;
    if (std::abs(loss) <= kMostSummedCount) {
      update.totals[kLossTotal] = counts.encode(loss);
    } else {
      update.totals[kWithoutLossTotal] = 1;
    }
    for (std::size_t group = 0; group < kGroups; ++group) {
      if (groups_[group].size() > 0) encode_group(group, values, info, sum, update);
    }
    return update;
  }

  Result<MeanUpdate> decode(std::span<const std::uint32_t> values, std::span<const std::uint64_t> totals,
                            std::uint32_t survivors, const SumRound& sum,
                            const std::optional<NoiseKey>&) const override {
    const secure_sum::Shape size = shape(sum.bounds);
    if (values.size() != size.values || totals.size() != size.totals || survivors == 0)
      throw std::logic_error("decoding: a sum of another shape");
    const TotalEncoding weights(sum.clients, kMostSummedWeight), counts(sum.clients, kMostSummedCount);
    const TotalEncoding fills(sum.clients, kMostFill);
    MeanUpdate mean{FloatBuffer(floats_, 0.0F), {}};
    mean.info.weight = weights.decode(totals[kWeightTotal]);
    mean.info.samples = static_cast<std::int64_t>(counts.decode(totals[kSamplesTotal]));
    mean.mean_weight = uniform_ ? survivors : mean.info.weight;
    if (mean.info.weight < 0 || mean.info.samples < 0 || totals[kWithoutLossTotal] > survivors)
      return malformed("a sum whose weights are invalid");
    if (mean.mean_weight == 0) return malformed("a sum without weight");
    if (totals[kWithoutLossTotal] > 0) {
      mean.info.train_loss = std::numeric_limits<double>::quiet_NaN();
    } else if (mean.info.samples > 0) {
      mean.info.train_loss = counts.decode(totals[kLossTotal]) / static_cast<double>(mean.info.samples);
    }
    for (std::size_t group = 0; group < kGroups; ++group) {
      if (groups_[group].size() == 0) continue;
      const double kept = weights.decode(totals[kGroupTotals + 2 * group]);
      const double fill = fills.decode(totals[kGroupTotals + 2 * group + 1]) / survivors;
      if (kept < 0 || kept > mean.mean_weight || fill < 0 || fill > kMostFill)
        return malformed("a sum whose weights are invalid");
      const GroupRange range = range_of(group, sum);
      const double shortfall = 1 - kept / mean.mean_weight;
      mean.shortfall = std::max(mean.shortfall, shortfall);
      mean.next.of[group] = next_bound(range, headroom_of(group, sum), fill, shortfall);
      if (kept == 0) continue;
      const double divisor = range.units / range.bound * kept * denominator_.value_or(survivors) / survivors;
      const std::vector<float> decoded = decode_group(group, values, totals, sum, divisor);
      if (!std::isfinite(survey_of(decoded).peak)) return malformed("a sum that is too large for floats");
      groups_[group].scatter(decoded, mean.values);
    }
    return mean;
  }

 private:
  // Before the first measurement, a unit is too small to harm a model, and the bound follows from it.
  GroupRange range_of(std::size_t group, const SumRound& sum) const {
    const bool is_wide = group == kStatisticsGroup, is_measured = sum.bounds.of[group] > 0;
    const unsigned bits = is_wide ? kStatisticsBits : shape(sum.bounds).bits;
    const auto units = static_cast<double>(BoundedEncoding::units_per_client(bits, sum.clients));
    const double first_unit = (is_wide ? 0x1p-24 : 0x1p-12) * (uniform_ ? 0x1p-8 : 1);
    return {bits, units, is_measured ? sum.bounds.of[group] : units * first_unit, is_measured};
  }

  // The bound over the mean peak. More bits go to precision and to headroom in equal parts.
  double headroom_of(std::size_t group, const SumRound& sum) const {
    if (group == kStatisticsGroup) return 0x1p12;
    const auto units = static_cast<double>(BoundedEncoding::units_per_client(bits_, sum.clients));
    return std::clamp(0.4 * std::sqrt(units), 3.0, 256.0);
  }

  std::optional<RandomRotation> rotation_of(std::size_t group, const SumRound& sum) const {
    if (!rotates_ || group == kStatisticsGroup) return std::nullopt;
    return RandomRotation(groups_[group].size(), seed_, static_cast<std::uint64_t>(sum.round));
  }

  std::size_t first_value_of(std::size_t group) const noexcept { return group == 0 ? 0 : groups_[0].size(); }

  void encode_group(std::size_t group, std::span<const float> whole, const UpdateInfo& info,
                    const SumRound& sum, EncodedUpdate& update) const {
    std::vector<float> room;
    std::span<const float> values = groups_[group].gather(whole, room);
    if (const auto rotation = rotation_of(group, sum)) {
      std::vector<double> rotated(values.begin(), values.end());
      rotation->apply(rotated);
      room.assign(rotated.begin(), rotated.end());
      values = room;
    }
    const VectorSurvey survey = survey_of(values);
    if (!std::isfinite(survey.peak))
      throw RunError("the update holds NaN or infinity (a lower client.lr may help)");

    // The weight is a multiple of its total's unit, so the sum is a weighted mean whatever is lowered.
    const GroupRange range = range_of(group, sum);
    const TotalEncoding weights(sum.clients, kMostSummedWeight);
    const double wanted = uniform_ ? 1 : info.weight, fill = wanted * survey.peak / range.bound;
    const double weight = std::floor(wanted / std::max(1.0, fill) / weights.unit()) * weights.unit();
    update.totals[kGroupTotals + 2 * group] = weights.encode(weight);
    const TotalEncoding fills(sum.clients, kMostFill);
    update.totals[kGroupTotals + 2 * group + 1] =
        fills.encode(std::min(std::ceil(fill / fills.unit()) * fills.unit(), kMostFill));

    if (group == kStatisticsGroup) {
      const double factor = range.units / range.bound * weight;
      std::ranges::transform(values, std::span(update.totals).last(values.size()).begin(), [&](float value) {
        return static_cast<std::uint64_t>(std::llround(factor * value));
      });
      return;
    }
    // The values are in the key, so that a run repeats and the server still does not know the draws.
    const std::uint64_t key =
        Rng(seed_ ^ survey.mark, Purpose::compression, static_cast<std::uint64_t>(info.client),
            static_cast<std::uint64_t>(sum.round))
            .bits64();
    BoundedEncoding(range.bits, sum.clients, range.bound)
        .encode(values, weight, key, std::span(update.values).subspan(first_value_of(group), values.size()));
  }

  std::vector<float> decode_group(std::size_t group, std::span<const std::uint32_t> values,
                                  std::span<const std::uint64_t> totals, const SumRound& sum,
                                  double divisor) const {
    const std::size_t size = groups_[group].size();
    if (group != kStatisticsGroup) {
      const auto rotation = rotation_of(group, sum);
      return decode_residues(values.subspan(first_value_of(group), size), shape(sum.bounds).bits,
                             rotation ? &*rotation : nullptr, divisor);
    }
    std::vector<float> decoded(size);
    std::ranges::transform(totals.last(size), decoded.begin(), [divisor](std::uint64_t total) {
      return static_cast<float>(static_cast<double>(static_cast<std::int64_t>(total)) / divisor);
    });
    return decoded;
  }

  std::array<TravellingFloats, kGroups> groups_;  // as SumBounds::of
  std::size_t floats_;
  std::uint32_t bits_;
  std::uint64_t seed_;
  bool uniform_;
  bool rotates_ = false;
  std::optional<double> denominator_;  // of the distributed placement with a noise multiplier of 0
};

}  // namespace

std::unique_ptr<RoundEncoding> make_bounded_round(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<BoundedRound>(options, layout);
}

}  // namespace gossamer
