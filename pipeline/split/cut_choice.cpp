// Kang, Hauswald, Gao, Rovinski, Mudge, Mars, Tang: "Neurosurgeon: collaborative intelligence between the
// cloud and mobile edge", ASPLOS 2017. Here the cost is that of training, not of one prediction.
#include "pipeline/split/cut_choice.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "pipeline/split/wire.h"
#include "simulation/energy_meter.h"

namespace gossamer {
namespace {

class RoundCostModel {
 public:
  RoundCostModel(const Options& options, const ExampleShape& shape, std::span<const std::int64_t> examples)
      : devices_(options),
        wire_(options, shape, CutFrameCodec::Side::device),
        examples_(examples),
        cohort_(std::clamp<std::int64_t>(cohort_size(options), 1, std::ssize(examples))),
        batch_(options.integer("client.batch_size")),
        counts_joules_(options.text("split.objective") == "energy") {}

  // Returns a round's mean cost over successive cohorts. Each client holds `floats` floats of the model.
  // `plan` is null without a cut.
  double mean_round_cost(std::size_t floats, const SplitPlan* plan) {
    const std::int64_t cohorts = std::ssize(examples_) / cohort_;
    EnergyMeter meter(devices_);
    double sum = 0;
    for (ClientId first = 0; first < cohorts * cohort_; first += cohort_) {
      Seconds end = 0;
      for (ClientId client = first; client < first + cohort_; ++client)
        end = std::max(end,
                       update_arrival_time(client, kFrameHeaderBytes + floats * sizeof(float), plan, meter));
      const Energy energy = meter.close_round(end).energy;
      sum += counts_joules_ ? energy.computing_j + energy.radio_j + energy.waiting_j : end;
    }
    return sum / static_cast<double>(cohorts);
  }

 private:
  Seconds update_arrival_time(ClientId client, std::size_t bytes, const SplitPlan* plan, EnergyMeter& meter) {
    const std::int64_t examples = examples_[static_cast<std::size_t>(client)];
    const std::int64_t samples = devices_.planned_samples(examples, client, 1);
    const double share = plan != nullptr ? plan->device_share : 1;
    const Seconds here = devices_.download_seconds(bytes, client, 1);
    const Seconds training = share * devices_.training_seconds(examples, client, 1);
    const std::vector<RoundTrip> trips =
        plan != nullptr ? round_trips(*plan, examples, samples) : std::vector<RoundTrip>();
    Seconds leaves = here + training;
    for (const auto& [up, down] : trips)
      leaves += devices_.upload_seconds(up, client, 1) + devices_.download_seconds(down, client, 1);
    const Seconds end = leaves + devices_.upload_seconds(bytes, client, 1);
    meter.asked(0, client, 1, 0);
    meter.downloads(0, bytes, 0, here);
    meter.trains(0, share * static_cast<double>(samples), training);
    meter.exchanges(0, trips);
    meter.uploads(0, bytes, leaves);
    meter.ended(0, end);
    return end;
  }

  std::vector<RoundTrip> round_trips(const SplitPlan& plan, std::int64_t examples, std::int64_t samples) {
    using enum CutFrameCodec::Coding;
    std::vector<RoundTrip> trips;
    for (std::int64_t done = 0, part = 0; done < samples; done += part) {
      const std::int64_t at = done % examples, batch = batch_ > 0 ? batch_ : examples;
      part = std::min({examples - at, batch - at % batch, SplitPlan::kMostExamples});
      const auto count = static_cast<std::size_t>(part);
      const std::size_t up = frame_bytes(activations, count * plan.cut_floats);
      const std::size_t down = frame_bytes(gradients, plan.is_frozen ? 0 : count * plan.cut_floats);
      if (plan.head) {
        trips.push_back({up, frame_bytes(activations, count * plan.upper_floats)});
        trips.push_back({frame_bytes(gradients, count * plan.upper_floats), down});
      } else {
        trips.push_back(
            {up + static_cast<std::size_t>(part * plan.shape.labels) * sizeof(std::int32_t), down});
      }
    }
    return trips;
  }

  // Returns a frame's length. It is found by a trial, since that of a sparse code depends on the values.
  std::size_t frame_bytes(CutFrameCodec::Coding coding, std::size_t floats) {
    constexpr std::size_t kMostTried = 1U << 14U;
    if (floats == 0) return kFrameHeaderBytes;
    const std::size_t tried = std::min(floats, kMostTried);
    std::size_t& bytes = tried_bytes_[{coding, tried}];
    if (bytes == 0) {
      Rng rng(0, Purpose::compression);
      FloatBuffer values(tried);
      for (float& value : values) value = static_cast<float>(rng.uniform());
      bytes = wire_.pack({.type = FrameType::activation}, coding, values, {}).payload.size();
    }
    return kFrameHeaderBytes + bytes * floats / tried;
  }

  const DeviceModel devices_;
  CutFrameCodec wire_;
  const std::span<const std::int64_t> examples_;
  const std::int64_t cohort_, batch_;
  const bool counts_joules_;
  std::map<std::pair<CutFrameCodec::Coding, std::size_t>, std::size_t> tried_bytes_;
};

// Returns the cuts that leave weights in front of them. Without any, a device would send its raw examples.
std::vector<std::string> candidate_cuts(const ModelOutline& model, bool in_pairs) {
  const std::vector<std::string> names = model.possible_cuts();
  std::vector<std::string> cuts = in_pairs ? std::vector<std::string>() : names;
  for (std::size_t first = 0; in_pairs && first < names.size(); ++first) {
    for (std::size_t second = first + 1; second < names.size(); ++second)
      cuts.push_back(names[first] + ',' + names[second]);
  }
  std::erase_if(cuts, [&](const std::string& cut) {
    return std::ranges::any_of(cut_at(model, "split.cut", cut),
                               [&](BlockRange part) { return model.tensors(part).empty(); });
  });
  if (cuts.empty())
    throw ConfigError(
        "split.cut = auto: " + model.name + " cannot be cut into " +
        (in_pairs ? "three parts with weights, as split.labels = device needs" : "two parts with weights") +
        "; give a deeper model");
  return cuts;
}

}  // namespace

CutChoice choose_split_cut(Options options, const ModelOutline& model, const ExampleShape& shape,
                           std::span<const std::int64_t> examples) {
  RoundCostModel forecast(options, shape, examples);
  std::size_t floats = 0;
  for (const TensorSpec& tensor : model.tensors(model.whole()))
    floats += tensor.role == TensorRole::frozen ? 0 : tensor.size;
  CutChoice best{"", 0, forecast.mean_round_cost(floats, nullptr)};
  for (const std::string& cut : candidate_cuts(model, options.text("split.labels") == "device")) {
    options.set("split.cut", cut);
    const SplitPlan plan(options, model, shape);
    const double cost = forecast.mean_round_cost(plan.device_layout->size(), &plan);
    if (best.cut.empty() || cost < best.cost) best = {cut, cost, best.cost_without_cut};
  }
  return best;
}

}  // namespace gossamer
