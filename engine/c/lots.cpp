#include "engine/c/lots.h"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "core/error.h"
#include "core/metrics/site_report.h"
#include "core/settings/run_kind.h"
#include "privacy/clip.h"
#include "privacy/noise/noise.h"
#include "privacy/noise/poisson_sample.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

constexpr std::int64_t kNoLot = -1;

// Returns a new noise source for each draw, so that no copy of the lots and no fork repeats secret noise.
std::unique_ptr<NoiseSource> fresh_noise_source(const gossamer_lots& lots) {
  if (lots.is_seeded == 0) return make_secure_noise_source();
  return make_insecure_noise_source(lots.id, static_cast<std::uint64_t>(lots.steps_done),
                                    lots.drawn == kNoLot ? 0 : 1);
}

std::size_t draw_lot(gossamer_lots& lots, std::size_t examples, std::int64_t* indices) {
  if (lots.drawn != kNoLot)
    throw wrong_call_error("the last lot has got no noise; add it once per lot, also to an empty one");
  if (lots.steps_done >= lots.steps)
    throw wrong_call_error(
        "all " + std::to_string(lots.steps) +
        " steps of this round are made; more need a larger client.local_steps at the server");
  if (std::cmp_greater(examples, SiteReport::kMostExamples))
    throw wrong_call_error("examples = " + std::to_string(examples) + "; expected 0 to 2^32 - 1");
  if (examples > 0) not_null(indices, "indices");
  const auto source = fresh_noise_source(lots);
  lots.drawn = 0;
  poisson_sample(
      static_cast<std::int64_t>(examples), lots.sampling_rate,
      [&](std::span<std::uint64_t> words) { source->fill(std::as_writable_bytes(words)); },
      [&](std::int64_t example) { indices[lots.drawn++] = example; });
  return static_cast<std::size_t>(lots.drawn);
}

// Throws CallError if the sum is not finite, or longer than clipped gradients can make it. The margin is for
// 16-bit gradients, so a loop that clips never exceeds the bound, whatever its data.
void check_clipped(const gossamer_lots& lots, std::span<const float> sum) {
  const double norm = norm_for(NoiseKind::gaussian, sum);
  if (!std::isfinite(norm))
    throw CallError(GOSSAMER_ERROR_VALUE,
                    "the lot's sum has NaN or an infinity; leave out examples whose gradient is not finite");
  if (norm > 1.05 * static_cast<double>(lots.drawn) * lots.clip_norm)
    throw CallError(GOSSAMER_ERROR_VALUE,
                    "the lot's sum is longer than clipped gradients can make it; clip each example's whole "
                    "gradient to privacy.clip_norm");
}

double noise_deviation_of_lots(const gossamer_lots& lots, std::size_t values) {
  try {
    return gaussian_deviation_for(lots.noise_multiplier, lots.clip_norm, values);
  } catch (const std::logic_error&) {
    throw ConfigError("privacy.noise_multiplier: too much for a sum of " + std::to_string(values) +
                      " floats; give less, or a larger privacy.target_epsilon");
  }
}

void add_noise_to_lot(gossamer_lots& lots, std::span<float> sum) {
  if (lots.drawn == kNoLot)
    throw wrong_call_error("no lot is drawn; add noise once per lot, to the sums of all parameters together");
  if (sum.empty()) throw wrong_call_error("the lot's sum has no values; that of an empty lot is zeros");
  if (lots.values != 0 && std::cmp_not_equal(lots.values, sum.size()))
    throw wrong_call_error("the lot's sum has " + std::to_string(sum.size()) + " values, and the last had " +
                           std::to_string(lots.values) + "; give zeros for parameters without a gradient");
  if (lots.drawn == 0) std::ranges::fill(sum, 0.0F);
  check_clipped(lots, sum);
  add_gaussian_noise(sum, noise_deviation_of_lots(lots, sum.size()), *fresh_noise_source(lots));
  const auto share = static_cast<float>(1 / lots.lot_size);
  for (float& value : sum) value *= share;
  lots.values = std::ssize(sum);
  lots.drawn = kNoLot;
  ++lots.steps_done;
}

}  // namespace

std::optional<gossamer_lots> planned_lots(const Options& options, const Assignment& work) {
  if (!has_example_noise(options)) return std::nullopt;
  const PrivacyPlan plan = privacy_plan(options);
  const auto counted = static_cast<std::int64_t>(plan.steps);
  gossamer_lots lots{.steps = work.terms.steps > 0 ? std::min(work.terms.steps, counted) : counted,
                     .steps_done = 0,
                     .clip_norm = plan.clip_norm,
                     .sampling_rate = plan.sampling_rate,
                     .lot_size = plan.nominal_lot,
                     .noise_multiplier = plan.noise_multiplier,
                     .id = 0,
                     .is_seeded = plan.insecure_seed ? 1 : 0,
                     .drawn = kNoLot,
                     .values = 0};
  make_noise_source(plan, static_cast<std::uint64_t>(work.client), static_cast<std::uint64_t>(work.round))
      ->fill(std::as_writable_bytes(std::span(&lots.id, 1)));
  return lots;
}

void check_all_lots_done(const gossamer_lots& granted, const gossamer_lots& made) {
  const auto terms = [](const gossamer_lots& lots) {
    return std::tie(lots.steps, lots.clip_norm, lots.sampling_rate, lots.lot_size, lots.noise_multiplier,
                    lots.id, lots.is_seeded);
  };
  const std::string chosen = "privacy.placement = example: ";
  if (terms(granted) != terms(made))
    throw ConfigError(chosen + "the lots were changed, or are another request's, so the update is not sent");
  // Require all steps. If a loop chose their number by its data, the update's noise would reveal that choice.
  if (made.steps_done != granted.steps)
    throw ConfigError(chosen + "the loop has added noise in " + std::to_string(made.steps_done) + " of " +
                      std::to_string(granted.steps) +
                      " steps, so its update is not sent; train with gossamer.torch.dp_sgd(), work.lots() or "
                      "gossamer_draw_lot() (docs/private_loops.md)");
}

void check_noise_covers_update(const gossamer_lots& made, RunTensors run, std::span<const float> update) {
  std::int64_t changed = 0;
  for (const TensorSpec& tensor : run) {
    if (tensor.role != TensorRole::parameter) continue;
    changed +=
        std::ranges::count_if(update.subspan(tensor.offset, tensor.size), [](float x) { return x != 0; });
  }
  if (changed > made.values)
    throw ConfigError("privacy.placement = example: the loop has changed more parameters than the " +
                      std::to_string(made.values) +
                      " that got noise, so its update is not sent; give the sums of all of them");
}

}  // namespace gossamer

gossamer_status gossamer_draw_lot(gossamer_lots* lots, size_t examples, int64_t* indices, size_t* count) {
  using gossamer::not_null;
  return gossamer::catch_as_status([&] {
    *not_null(count, "count") = 0;
    *count = gossamer::draw_lot(*not_null(lots, "lots"), examples, indices);
  });
}

gossamer_status gossamer_add_noise(gossamer_lots* lots, float* sum, size_t count) {
  using gossamer::not_null;
  return gossamer::catch_as_status([&] {
    gossamer::add_noise_to_lot(*not_null(lots, "lots"), {not_null(sum, "sum"), count});
  });
}
