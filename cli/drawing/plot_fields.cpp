#include "cli/drawing/plot_fields.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <ranges>
#include <utility>

#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/metrics/followed_metric.h"
#include "core/metrics/measures.h"
#include "core/run_folder.h"
#include "core/settings/config_file.h"
#include "core/settings/key_hint.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// The prefixes of a user's own metrics, as in metrics.jsonl.
constexpr const char *kOwnOfTest = "test_metrics.", *kOwnOfTraining = "metrics.";

using RoundValueGetter = std::function<std::optional<double>(const RoundMetrics&)>;

PlotField::Values values_per_round(const PlottedRun& run, const RoundValueGetter& value) {
  PlotField::Values values;
  for (const RoundMetrics& round : run.rounds) {
    const std::optional<double> one = value(round);
    values.push_back(one && std::isfinite(*one) ? one : std::nullopt);
  }
  return values;
}

// Returns cumulative sums over the rounds. Once a round has no value, its sum and all later ones are not set.
PlotField::Values running_sums(const PlottedRun& run, const RoundValueGetter& value) {
  std::optional<double> sum = 0.0;
  return values_per_round(run, [&](const RoundMetrics& round) {
    const std::optional<double> one = value(round);
    sum = sum && one ? std::optional(*sum + *one) : std::nullopt;
    return sum;
  });
}

PlotField per_round_field(const std::string& name, std::string label, PlotUnit unit,
                          const RoundValueGetter& value) {
  return {name, name, std::move(label), unit,
          [value](const PlottedRun& run) { return values_per_round(run, value); }};
}

PlotField cumulative_field(const std::string& name, std::string label, PlotUnit unit,
                           const RoundValueGetter& value) {
  return {name, name, std::move(label), unit,
          [value](const PlottedRun& run) { return running_sums(run, value); }};
}

PlotField with_metrics_column(PlotField field, std::string column, std::string needs = {}) {
  field.column = std::move(column);
  field.needs = std::move(needs);
  return field;
}

std::optional<double> round_joules(const RoundMetrics& round) {
  if (!round.energy) return std::nullopt;
  return round.energy->computing_j + round.energy->radio_j + round.energy->waiting_j;
}

// Returns the cumulative bytes. Among peers only sent bytes count, since the received ones are the same.
PlotField::Values cumulative_traffic(const PlottedRun& run) {
  const std::string topology = run.setting("topology.name");
  // Count an unknown topology as peers: it must be an all-reduce that a user's executable has added.
  const bool peers = !topology.empty() && (!std::ranges::contains(topologies().names(), topology) ||
                                           kind_of_topology(topology) != TopologyKind::server);
  return running_sums(run, [peers](const RoundMetrics& round) {
    return static_cast<double>(round.bytes_up) + (peers ? 0 : static_cast<double>(round.bytes_down));
  });
}

// Returns cumulative steps per client. They come from the samples, since sync modes count rounds differently.
PlotField::Values cumulative_steps(const PlottedRun& run) {
  const double per_step = std::strtod(run.setting("client.batch_size").c_str(), nullptr) *
                          std::strtod(run.setting("data.clients").c_str(), nullptr);
  PlotField::Values steps = running_sums(run, &RoundMetrics::samples);
  for (std::optional<double>& step : steps)
    step = step && per_step >= 1 ? std::optional(*step / per_step) : std::nullopt;
  return steps;
}

std::vector<PlotField> all_x_fields() {
  using enum PlotUnit;
  return {
      per_round_field("round", "round", none, &RoundMetrics::round),
      {"bytes", "bytes", "traffic", bytes, cumulative_traffic},
      with_metrics_column(cumulative_field("bytes_up", "sent up", bytes, &RoundMetrics::bytes_up), "sent_up"),
      per_round_field("epsilon", "epsilon", none, &RoundMetrics::epsilon),
      with_metrics_column(per_round_field("time", "time", seconds, &RoundMetrics::time_s), "time_s"),
      with_metrics_column(per_round_field("wall", "wall-clock time", seconds, &RoundMetrics::wall_s),
                          "wall_s"),
      with_metrics_column(cumulative_field("samples", "samples", none, &RoundMetrics::samples),
                          "samples_so_far"),
      {"steps", "steps", "steps per client", none, cumulative_steps,
       "client.batch_size and data.clients above 0 in its config.ini"},
      with_metrics_column(cumulative_field("energy", "modelled energy", joules, round_joules),
                          "energy_so_far_j", "energy.modelled = true")};
}

PlotUnit unit_of_metric(const Metric& metric) {
  if (metric.name.ends_with("accuracy")) return PlotUnit::percent;
  return metric.lower_is_better ? PlotUnit::none : PlotUnit::score;
}

std::vector<PlotField> all_y_fields() {
  using enum PlotUnit;
  std::vector<PlotField> fields{
      per_round_field("test_accuracy", "test accuracy", percent, &RoundMetrics::test_accuracy)};
  for (const Metric& metric : all_metrics()) {
    if (metric.name == "accuracy") continue;
    fields.push_back(per_round_field(
        "test_" + std::string(metric.name), "test " + std::string(metric.label), unit_of_metric(metric),
        [member = metric.value, name = std::string(metric.name)](const RoundMetrics& round) {
          const auto own = round.test_named.find(name);
          return own != round.test_named.end() ? own->second.mean() : measures_of(round).*member;
        }));
  }
  fields.insert(
      fields.end(),
      {per_round_field("train_loss", "training loss", none, &RoundMetrics::train_loss),
       per_round_field("epsilon", "epsilon", none, &RoundMetrics::epsilon),
       per_round_field("clients", "clients per round", none, &RoundMetrics::clients),
       per_round_field("dropped", "clients dropped per round", none, &RoundMetrics::dropped),
       per_round_field("rejected", "updates rejected per round", none, &RoundMetrics::rejected),
       per_round_field("bytes_up", "sent up per round", bytes, &RoundMetrics::bytes_up),
       per_round_field("bytes_down", "sent down per round", bytes, &RoundMetrics::bytes_down),
       per_round_field("bytes_control", "control traffic per round", bytes, &RoundMetrics::bytes_control),
       per_round_field("staleness_mean", "mean staleness (rounds)", none, &RoundMetrics::staleness_mean),
       per_round_field("staleness_max", "largest staleness (rounds)", none, &RoundMetrics::staleness_max),
       per_round_field("samples", "samples per round", none, &RoundMetrics::samples),
       per_round_field("consensus_distance", "distance from the mean model", none,
                       &RoundMetrics::consensus_distance),
       per_round_field("rss_mb", "resident memory (MB)", none, &RoundMetrics::rss_mb),
       per_round_field("energy_j", "modelled energy per round", joules, round_joules),
       per_round_field("learning_rate", "learning rate", none, &RoundMetrics::learning_rate)});
  for (const ActivityName& activity : kActivities) {
    fields.push_back(per_round_field(activity.field, std::string(activity.label) + " per round", seconds,
                                     [part = activity.seconds](const RoundMetrics& round) {
                                       return round.seconds ? std::optional((*round.seconds).*part)
                                                            : std::nullopt;
                                     }));
  }
  return fields;
}

const PlotField& find_plot_field(const std::vector<PlotField>& fields, const std::string& name,
                                 const std::string& key) {
  const auto found = std::ranges::find(fields, name, &PlotField::name);
  if (found != fields.end()) return *found;
  std::vector<std::string> names;
  names.reserve(fields.size());
  for (const PlotField& field : fields) names.push_back(field.name);
  throw ConfigError(key + " = " + name + ": expected one of " + joined(names) +
                    " (nearest: " + nearest_word(name, names) + ")");
}

}  // namespace

std::string PlottedRun::setting(const std::string& key) const {
  const auto found = settings.find(key);
  return found == settings.end() ? std::string() : found->second;
}

bool PlottedRun::is_regression() const {
  return std::ranges::any_of(rounds,
                             [](const RoundMetrics& round) { return measures_of(round).are_of_numbers(); });
}

std::string PlottedRun::metric_field() const {
  const std::string name = setting("run.metric");
  const FollowedMetric of_test{name}, of_training{name, true};
  for (const RoundMetrics& round : rounds) {
    if (const auto* const own = of_test.named_in(round)) return kOwnOfTest + own->first;
    if (const auto* const own = of_training.named_in(round); own != nullptr && name.starts_with("train_"))
      return kOwnOfTraining + own->first;
  }
  if (name == "train_loss") return "train_loss";
  for (const RoundMetrics& round : rounds | std::views::reverse) {
    if (const Metric* other = of_test.stand_in(round.measures, !round.sites.empty()))
      return "test_" + std::string(other->name);
    if (round.is_evaluated()) break;
  }
  if (name != "accuracy" && find_metric(name) != nullptr) return "test_" + name;
  return is_regression() ? "test_r2" : "test_accuracy";
}

PlottedRun read_plotted_run(const std::filesystem::path& folder) {
  const RunFolder files(folder);
  PlottedRun run{folder, {}, read_metrics(files.metrics())};
  if (run.rounds.empty()) throw FileError(files.metrics().string() + ": the run has no round yet");
  if (!std::filesystem::exists(files.config())) return run;
  for (const IniEntry& entry : read_config(files.config()).entries) run.settings[entry.key] = entry.value;
  return run;
}

bool PlotField::has_values(const PlottedRun& run) const {
  return std::ranges::any_of(values(run), [](const auto& value) { return value.has_value(); });
}

PlotField x_field(const std::string& name, const std::string& key) {
  static const std::vector<PlotField> fields = all_x_fields();
  return find_plot_field(fields, name, key);
}

PlotField y_field(const std::string& name, const std::string& key) {
  static const std::vector<PlotField> fields = all_y_fields();
  if (const bool is_of_test = name.starts_with(kOwnOfTest); is_of_test || name.starts_with(kOwnOfTraining)) {
    const std::string own = name.substr(name.find('.') + 1);
    return per_round_field(name, (is_of_test ? "test " : "training ") + own, PlotUnit::none,
                           [=](const RoundMetrics& round) {
                             const NamedMetrics& named = is_of_test ? round.test_named : round.named;
                             return named.contains(own) ? std::optional(named.at(own).mean()) : std::nullopt;
                           });
  }
  return find_plot_field(fields, name, key);
}

PlotFields fields_for(const std::vector<PlottedRun>& runs, const std::vector<std::string>& x,
                      std::vector<std::string> y) {
  PlotFields fields;
  for (const std::string& name : x) {
    const PlotField& field = fields.x.emplace_back(x_field(name));
    if (field.needs.empty()) continue;
    const auto lacking = std::ranges::find_if(runs, [&](const auto& run) { return !field.has_values(run); });
    if (lacking != runs.end())
      throw ConfigError("--x = " + name + ": " + lacking->folder.string() +
                        " has no value for it; expected a run with " + field.needs);
  }
  if (y.empty()) {
    for (const PlottedRun& run : runs) {
      if (std::string name = run.metric_field(); !std::ranges::contains(y, name))
        y.push_back(std::move(name));
    }
    // The field of a built-in metric also shows a loop's metric of that name.
    std::erase_if(y, [all = y](const std::string& name) {
      return name.starts_with(kOwnOfTest) &&
             std::ranges::contains(all, "test_" + name.substr(name.find('.') + 1));
    });
  }
  for (const std::string& name : y) {
    const PlotField& field = fields.y.emplace_back(y_field(name));
    if (std::ranges::none_of(runs, [&](const PlottedRun& run) { return field.has_values(run); }))
      throw ConfigError("--y = " + name + ": none of these runs has a value for it");
  }
  return fields;
}

}  // namespace gossamer
