// A round without distributed noise. Each tensor has a bound on its weighted values, which adapts over time.
#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <stdexcept>
#include <string>

#include "core/error.h"
#include "core/metrics/reported_loss.h"
#include "core/rng.h"
#include "privacy/fixed_point/bounded_encoding.h"
#include "privacy/fixed_point/random_rotation.h"
#include "privacy/fixed_point/round_encoding.h"
#include "privacy/fixed_point/scaled_part.h"
#include "privacy/fixed_point/total_encoding.h"
#include "privacy/fixed_point/travelling_floats.h"
#include "privacy/noise_shares.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {
namespace {

// The fewest integer steps in a client's range. Rounding then adds about a third to the variance.
constexpr std::uint64_t kLeastUnits = 8;
constexpr std::uint64_t kUnrotatedUnits = 1 << 16;  // this many units hold an unrotated update's peaks
constexpr double kWideningError = 0.001;

constexpr double kMostSummedWeight = 0x1p32;
constexpr double kMostSummedCount = 0x1p38;  // the limit for samples, and for their loss

// Indices of the round's own totals. The tensors' totals follow them.
constexpr std::size_t kWeightTotal = 0, kSamplesTotal = 1, kLossTotal = 2, kWithoutLossTotal = 3;
constexpr std::size_t kOwnTotals = 4;

// The floats that share a bound.
struct BoundedFloats {
  std::string name;
  TravellingFloats floats;
  bool are_statistics;

  // Returns whether these floats always take 64 bits. A sum of few values is often far below its bound.
  bool always_takes_64_bits() const noexcept {
    return are_statistics || floats.size() <= ScaledPart::kSketchSize;
  }
};

// Groups the floats by bound. A private run hides each tensor's scale, which its noise equalises anyway.
std::vector<BoundedFloats> bounded_parts(const ParameterLayout& layout, bool is_private) {
  std::vector<BoundedFloats> parts;
  if (is_private) {
    parts = {{"the parameters", {layout, TensorRole::parameter}, false},
             {"the algorithm's state", {layout, TensorRole::companion}, false},
             {"the statistics", {layout, TensorRole::buffer}, true}};
  } else {
    for (const TensorSpec& tensor : layout.tensors()) {
      if (tensor.travels())
        parts.push_back({tensor.name, TravellingFloats(tensor), tensor.role == TensorRole::buffer});
    }
  }
  std::erase_if(parts, [](const BoundedFloats& part) { return part.floats.size() == 0; });
  return parts;
}

class BoundedRound final : public RoundEncoding {
 public:
  BoundedRound(const Options& options, const ParameterLayout& layout)
      : is_private_(privacy_plan(options).is_private()),
        parts_(bounded_parts(layout, is_private_)),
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
    secure_sum::Shape all{0, bits_, kOwnTotals};
    for (std::size_t part = 0; part < parts_.size(); ++part) {
      const std::size_t size = parts_[part].floats.size();
      const bool is_wide = bound_of(part, bounds).is_wide;
      all.values += static_cast<std::uint32_t>(is_wide ? 0 : size);
      all.totals += static_cast<std::uint32_t>(ScaledPart::count_of_totals(size, is_wide));
    }
    return all;
  }

  SumBounds usual_bounds() const override {
    SumBounds bounds;
    for (const BoundedFloats& part : parts_) bounds.push_back({1, part.always_takes_64_bits()});
    return bounds;
  }

  std::vector<std::byte> settings(const SumBounds& bounds) const override {
    std::vector<std::byte> bytes = bytes_of_bounds(bounds);
    secure_sum::put(bytes,
                    std::array<std::uint64_t, 4>{bits_, seed_, uniform_ ? 1U : 0U, rotates_ ? 1U : 0U});
    return bytes;
  }

  std::optional<Fault> refuse(const SumRound& sum) const override {
    if ((!sum.bounds.empty() && sum.bounds.size() != parts_.size()) ||
        !std::ranges::all_of(sum.bounds, &SumBound::is_sane))
      return malformed("a sum with invalid bounds");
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
    EncodedUpdate update{{}, std::vector<std::uint64_t>(kOwnTotals), size.bits};
    update.values.reserve(size.values);
    update.totals.reserve(size.totals);
    const TotalEncoding weights(sum.clients, kMostSummedWeight), counts(sum.clients, kMostSummedCount);
    update.totals[kWeightTotal] = weights.encode(info.weight);
    update.totals[kSamplesTotal] = counts.encode(static_cast<double>(info.samples));
    const double loss = info.samples > 0 ? loss_of(info) * static_cast<double>(info.samples) : 0;
    if (std::abs(loss) <= kMostSummedCount) {
      update.totals[kLossTotal] = counts.encode(loss);
    } else {
      update.totals[kWithoutLossTotal] = 1;
    }
    const double weight = uniform_ ? 1 : weights.decode(update.totals[kWeightTotal]);
    // Seed the rounding with a hash of the update, so that a run is repeatable but the server cannot predict
    // the draws. A private update needs no such secret: it has its noise, and reveals no tensor's peak.
    Rng draws(is_private_ ? seed_ : seed_ ^ statistics_of_vector(values).mark, Purpose::compression,
              static_cast<std::uint64_t>(info.client), static_cast<std::uint64_t>(sum.round));
    std::vector<float> room;
    for (std::size_t part = 0; part < parts_.size(); ++part) {
      std::span<const float> own = parts_[part].floats.gather(values, room);
      if (const auto rotation = rotation_of(part, sum)) {
        std::vector<double> rotated(own.begin(), own.end());
        rotation->apply(rotated);
        room.assign(rotated.begin(), rotated.end());
        own = room;
      }
      scaled_part_of(part, sum).encode(own, weight, draws, update);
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
    totals = totals.subspan(kOwnTotals);
    const double divisor = mean.mean_weight * denominator_.value_or(survivors) / survivors;
    for (std::size_t part = 0; part < parts_.size(); ++part) {
      auto read = scaled_part_of(part, sum).read_sum(values, totals);
      if (!read) return malformed("a sum whose magnitudes are invalid");
      mean.next.push_back(bound_for_next_sum(part, sum, *read));
      if (read->error > mean.worst.error) mean.worst = {read->error, parts_[part].name, read->values.empty()};
      if (read->values.empty()) continue;
      if (const auto rotation = rotation_of(part, sum)) rotation->undo(read->values);
      std::vector<float> decoded(read->values.size());
      std::ranges::transform(read->values, decoded.begin(),
                             [divisor](double value) { return static_cast<float>(value / divisor); });
      if (!std::isfinite(statistics_of_vector(decoded).peak))
        return malformed("a sum that is too large for floats");
      parts_[part].floats.scatter(decoded, mean.values);
    }
    return mean;
  }

 private:
  static SumBound bound_of(std::size_t part, const SumBounds& bounds) {
    return bounds.empty() ? SumBound{0, true} : bounds.at(part);
  }

  // Returns a part's encoding. Before the first measurement, the bound has room for 10^9 examples with
  // updates of 100, in units of 2^-24.
  ScaledPart scaled_part_of(std::size_t part, const SumRound& sum) const {
    SumBound bound = bound_of(part, sum.bounds);
    if (bound.most == 0) bound.most = uniform_ ? 0x1p30 : 0x1p38;
    return {parts_[part].floats.size(), bound, bits_, sum.clients};
  }

  // Returns the bound for the part's next sum. It falls slowly, since large clients may be in only some
  // cohorts, but at once if it costs too much precision. Extra bits go half to precision, half to headroom.
  SumBound bound_for_next_sum(std::size_t part, const SumRound& sum, const ScaledPart::Sum& read) const {
    const SumBound last = bound_of(part, sum.bounds);
    if (read.peaks == 0) return last;
    // Widen only from 32 bits: a user who has chosen fewer wants to save bytes.
    const bool widens = bits_ == 32 && last.most > 0 && (last.is_wide || read.error >= kWideningError);
    const bool is_wide = widens || parts_[part].always_takes_64_bits();
    const double half = 0.4 * std::sqrt(BoundedEncoding::units_per_client(bits_, sum.clients));
    const double least = is_wide ? 0x1p16 : std::clamp(half, 3.0, 256.0);
    const double most = is_wide ? 0x1p44 : std::max(half, 4 * least);
    const double peaks = read.peaks / ScaledPart::kMeanBlur;
    const double bound = std::clamp(0.95 * last.most, least * peaks, most * peaks);
    return {std::clamp(bound, SumBound::kLeast, SumBound::kMost), is_wide};
  }

  std::optional<RandomRotation> rotation_of(std::size_t part, const SumRound& sum) const {
    if (!rotates_ || parts_[part].always_takes_64_bits()) return std::nullopt;
    return RandomRotation(parts_[part].floats.size(), seed_, static_cast<std::uint64_t>(sum.round));
  }

  bool is_private_;
  std::vector<BoundedFloats> parts_;  // in the order of SumBounds
  std::size_t floats_;
  std::uint32_t bits_;
  std::uint64_t seed_;
  bool uniform_;
  bool rotates_ = false;
  std::optional<double> denominator_;  // set for the distributed placement without noise
};

}  // namespace

std::unique_ptr<RoundEncoding> make_bounded_round(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<BoundedRound>(options, layout);
}

}  // namespace gossamer
