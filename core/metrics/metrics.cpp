#include "core/metrics/metrics.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/error.h"
#include "core/evaluator.h"
#include "core/metrics/recorder_state.h"
#include "core/text/json_depth.h"

namespace gossamer {
namespace {

using Json = nlohmann::ordered_json;

Json number(double value) { return std::isfinite(value) ? Json(value) : Json(nullptr); }
Json number(const std::optional<double>& value) { return value ? number(*value) : Json(nullptr); }

Json whole(const std::optional<std::int64_t>& value) { return value ? Json(*value) : Json(nullptr); }

Json text_or_null(const std::string& text) { return text.empty() ? Json(nullptr) : Json(text); }

std::optional<double> optional_number(const Json& object, const char* key) {
  const auto found = object.find(key);
  if (found == object.end() || found->is_null()) return std::nullopt;
  return found->get<double>();
}

double number_or_nan(const Json& object, const char* key) {
  return optional_number(object, key).value_or(std::numeric_limits<double>::quiet_NaN());
}

// Nothing but an integer that fits: the library's own conversion would cast whatever number it finds.
template <class T>
T integer(const Json& object, const char* key) {
  const Json& value = object.at(key);
  if (value.is_number_unsigned()) {
    const auto number = value.get<std::uint64_t>();
    if (std::in_range<T>(number)) return static_cast<T>(number);
  } else if (value.is_number_integer()) {
    const auto number = value.get<std::int64_t>();
    if (std::in_range<T>(number)) return static_cast<T>(number);
  }
  throw FileError(std::string(key) + " = " + value.dump() + ": expected an integer");
}

std::optional<std::int64_t> optional_integer(const Json& object, const char* key) {
  const auto found = object.find(key);
  if (found == object.end() || found->is_null()) return std::nullopt;
  return integer<std::int64_t>(object, key);
}

template <class T>
T integer_or_zero(const Json& object, const char* key) {
  const auto found = object.find(key);
  return found == object.end() || found->is_null() ? 0 : integer<T>(object, key);
}

Json of_clients(const std::map<ClientId, double>& accuracy) {
  if (accuracy.empty()) return nullptr;
  Json object = Json::object();
  for (const auto& [client, value] : accuracy) object[std::to_string(client)] = value;
  return object;
}

template <class Value = double>
std::map<ClientId, Value> of_clients(const Json& object, const char* key) {
  std::map<ClientId, Value> values;
  const auto found = object.find(key);
  if (found == object.end() || found->is_null()) return values;
  for (const auto& [client, value] : found->items()) {
    ClientId id = 0;
    const auto [end, status] = std::from_chars(client.data(), client.data() + client.size(), id);
    if (status != std::errc{} || end != client.data() + client.size())
      throw FileError(std::string(key) + ": '" + client + "' is no client");
    values[id] = value.template get<Value>();
  }
  return values;
}

std::string text_or_empty(const Json& object, const char* key) {
  const auto found = object.find(key);
  return found == object.end() || found->is_null() ? std::string() : found->get<std::string>();
}

Json array_of(const std::vector<ClientFault>& faults) {
  if (faults.empty()) return nullptr;
  Json array = Json::array();
  for (const ClientFault& fault : faults)
    array.push_back({{"client", fault.client}, {"round", fault.round}, {"reason", fault.reason}});
  return array;
}

std::vector<ClientFault> faults_of(const Json& object) {
  std::vector<ClientFault> faults;
  const auto found = object.find("faults");
  if (found == object.end() || found->is_null()) return faults;
  for (const Json& fault : *found)
    faults.push_back({text_or_empty(fault, "client"), integer<Round>(fault, "round"), text_or_empty(fault, "reason")});
  return faults;
}

// Standard deviation over the clients.
Json spread_of(const std::map<ClientId, double>& accuracy) {
  if (accuracy.empty()) return nullptr;
  double mean = 0, squares = 0;
  const auto count = static_cast<double>(accuracy.size());
  for (const auto& [client, value] : accuracy) mean += value / count;
  for (const auto& [client, value] : accuracy) squares += (value - mean) * (value - mean) / count;
  return std::sqrt(squares);
}

// A reason may name a file, and a file's name may be no UTF-8, which JSON has to be.
std::string dumped(const Json& object, int indent = -1) {
  return object.dump(indent, ' ', false, Json::error_handler_t::replace);
}

// `metrics`: those that the object does not have under an older name.
void write_measures(Json& object, const std::string& prefix, const Measures& measures,
                    std::span<const Metric> metrics) {
  for (const Metric& metric : metrics)
    object[prefix + std::string(metric.name)] = number(measures.*metric.value);
  object[prefix + "examples"] = measures.examples > 0 ? Json(measures.examples) : Json(nullptr);
  object[prefix + "classes"] = measures.classes > 0 ? Json(measures.classes) : Json(nullptr);
}

Measures read_measures(const Json& object, const std::string& prefix, std::span<const Metric> metrics) {
  Measures measures;
  for (const Metric& metric : metrics)
    measures.*metric.value = optional_number(object, (prefix + std::string(metric.name)).c_str());
  measures.examples = integer_or_zero<std::int64_t>(object, (prefix + "examples").c_str());
  measures.classes = integer_or_zero<std::int64_t>(object, (prefix + "classes").c_str());
  return measures;
}

std::span<const Metric> beyond_accuracy() { return all_metrics().subspan(1); }
std::span<const Metric> beyond_loss() { return all_metrics().subspan(2); }

Json object_of(const std::vector<SiteMeasures>& sites) {
  if (sites.empty()) return nullptr;
  Json::object_t by_name;
  by_name.reserve(sites.size());
  for (const SiteMeasures& site : sites) {
    Json object{{"client", site.client}};
    write_measures(object, "", site.measures, all_metrics());
    by_name.emplace_back(site.name, std::move(object));  // without a search: names are unique
  }
  return by_name;
}

std::vector<SiteMeasures> read_sites(const Json& object) {
  std::vector<SiteMeasures> sites;
  const auto found = object.find("sites");
  if (found == object.end() || found->is_null()) return sites;
  for (const auto& [name, site] : found->get_ref<const Json::object_t&>())
    sites.push_back({name, integer<ClientId>(site, "client"), read_measures(site, "", all_metrics())});
  return sites;
}

void write_energy(Json& object, const std::optional<Energy>& energy) {
  if (!energy) return;
  object["energy_j"] = number(energy->computing_j + energy->radio_j + energy->waiting_j);
  object["energy_computing_j"] = number(energy->computing_j);
  object["energy_radio_j"] = number(energy->radio_j);
  object["energy_waiting_j"] = number(energy->waiting_j);
}

std::optional<Energy> read_energy(const Json& object) {
  if (!object.contains("energy_j")) return std::nullopt;
  return Energy{number_or_nan(object, "energy_computing_j"), number_or_nan(object, "energy_radio_j"),
                number_or_nan(object, "energy_waiting_j")};
}

void write_seconds(Json& object, const std::optional<TimeSpent>& seconds) {
  if (!seconds) return;
  for (const ActivityName& activity : kActivities) object[activity.field] = number((*seconds).*activity.seconds);
}

std::optional<TimeSpent> read_seconds(const Json& object) {
  if (!object.contains("train_s")) return std::nullopt;
  TimeSpent seconds;
  for (const ActivityName& activity : kActivities)
    seconds.*activity.seconds = optional_number(object, activity.field).value_or(0);
  return seconds;
}

void write_processes(Json& summary, const std::vector<ProcessTimes>& processes) {
  for (const ProcessTimes& one : processes) {
    Json object{{"name", one.name}, {"rounds", one.rounds}, {"slow_rounds", one.slow_rounds}, {"samples", one.samples}};
    if (one.seconds != TimeSpent{}) write_seconds(object, one.seconds);
    summary["processes"].push_back(std::move(object));
  }
}

std::vector<ProcessTimes> read_processes(const Json& summary) {
  std::vector<ProcessTimes> processes;
  for (const Json& one : summary.value("processes", Json::array())) {
    processes.push_back({text_or_empty(one, "name"), read_seconds(one).value_or(TimeSpent{}),
                         integer<std::int64_t>(one, "samples"), integer<std::int64_t>(one, "rounds"),
                         integer<std::int64_t>(one, "slow_rounds")});
  }
  return processes;
}

// In an object of their own, so that no name replaces a field of the run.
void write_named(Json& object, const char* key, const NamedMetrics& named) {
  for (const auto& [name, metric] : named) object[key][name] = number(metric.mean());
}

void write_site_metrics(Json& object, const char* key, const SiteMetrics& sites) {
  if (std::ranges::all_of(sites, [](const auto& site) { return site.second.empty(); })) return;
  Json::object_t by_id;
  by_id.reserve(sites.size());
  for (const auto& [client, values] : sites) by_id.emplace_back(std::to_string(client), values);
  object[key] = std::move(by_id);
}

NamedMetrics read_named(const Json& object, const char* key) {
  NamedMetrics named;
  const auto found = object.find(key);
  if (found == object.end() || found->is_null()) return named;
  for (const auto& [name, mean] : found->get_ref<const Json::object_t&>()) {
    if (!mean.is_null()) named[name] = {mean.get<double>(), 1};
  }
  return named;
}

Json object_of(const RunSummary& summary) {
  Json object{{"rounds", summary.rounds},
              {"final_test_accuracy", number(summary.final_test_accuracy)},
              {"best_test_accuracy", number(summary.best_test_accuracy)},
              {"rounds_to_target", number(summary.rounds_to_target)},
              {"bytes_up", summary.bytes_up},
              {"bytes_down", summary.bytes_down},
              {"bytes_control", summary.bytes_control},
              {"time_s", number(summary.time_s)},
              {"wall_s", number(summary.wall_s)},
              {"samples_per_s", number(summary.samples_per_s)},
              {"peak_rss_mb", number(summary.peak_rss_mb)},
              {"spilled_mb", number(summary.spilled_mb)},
              {"epsilon", number(summary.epsilon)},
              {"not_covered", summary.not_covered.empty() ? Json(nullptr) : Json(summary.not_covered)},
              {"insecure_seed", whole(summary.insecure_seed)},
              {"compression", text_or_null(summary.compression)},
              {"client_accuracy", of_clients(summary.client_accuracy)},
              {"client_accuracy_spread", spread_of(summary.client_accuracy)},
              {"faults", array_of(summary.faults)},
              {"model_sha256", summary.model_sha256},
              {"stopped_by", summary.stopped_by}};
  write_measures(object, "final_test_", summary.final_measures, beyond_accuracy());
  write_named(object, "final_test_metrics", summary.final_named);
  object["metric"] = summary.metric;
  object["best_round"] = whole(summary.best_round);
  object["best_metric"] = number(summary.best_metric);
  write_energy(object, summary.energy);
  if (!summary.advisory_keys.empty()) object["advisory_keys"] = summary.advisory_keys;
  if (summary.epsilon_outsiders) object["epsilon_outsiders"] = number(summary.epsilon_outsiders);
  if (summary.sums_given_up) object["sums_given_up"] = *summary.sums_given_up;
  write_seconds(object, summary.seconds);
  if (!summary.straggler.empty()) object["straggler"] = summary.straggler;
  write_processes(object, summary.processes);
  object["sites"] = object_of(summary.sites);
  return object;
}

RunSummary summary_of(const Json& object) {
  RunSummary summary;
  summary.rounds = integer<std::int64_t>(object, "rounds");
  summary.final_test_accuracy = optional_number(object, "final_test_accuracy");
  summary.best_test_accuracy = optional_number(object, "best_test_accuracy");
  summary.rounds_to_target = optional_number(object, "rounds_to_target");
  summary.bytes_up = integer<std::uint64_t>(object, "bytes_up");
  summary.bytes_down = integer<std::uint64_t>(object, "bytes_down");
  summary.bytes_control = integer_or_zero<std::uint64_t>(object, "bytes_control");
  summary.time_s = number_or_nan(object, "time_s");
  summary.wall_s = number_or_nan(object, "wall_s");
  summary.samples_per_s = number_or_nan(object, "samples_per_s");
  summary.peak_rss_mb = number_or_nan(object, "peak_rss_mb");
  summary.spilled_mb = optional_number(object, "spilled_mb").value_or(0);
  summary.epsilon = optional_number(object, "epsilon");
  if (const auto limits = object.find("not_covered"); limits != object.end() && !limits->is_null())
    summary.not_covered = limits->get<std::map<std::string, std::string>>();
  summary.insecure_seed = optional_integer(object, "insecure_seed");
  summary.compression = text_or_empty(object, "compression");
  summary.client_accuracy = of_clients(object, "client_accuracy");
  summary.faults = faults_of(object);
  summary.model_sha256 = text_or_empty(object, "model_sha256");
  summary.stopped_by = text_or_empty(object, "stopped_by");
  summary.final_measures = read_measures(object, "final_test_", beyond_accuracy());
  summary.final_named = read_named(object, "final_test_metrics");
  if (object.contains("metric")) summary.metric = text_or_empty(object, "metric");
  summary.best_round = optional_integer(object, "best_round");
  summary.best_metric = optional_number(object, "best_metric");
  summary.energy = read_energy(object);
  summary.epsilon_outsiders = optional_number(object, "epsilon_outsiders");
  summary.sums_given_up = optional_integer(object, "sums_given_up");
  summary.seconds = read_seconds(object);
  summary.straggler = text_or_empty(object, "straggler");
  summary.processes = read_processes(object);
  summary.sites = read_sites(object);
  if (const auto keys = object.find("advisory_keys"); keys != object.end() && !keys->is_null())
    summary.advisory_keys = keys->get<std::vector<std::string>>();
  return summary;
}

// Runs `read` on the object that `json` is; whatever is wrong with it is a FileError.
template <class Read>
auto read_object(std::string_view json, const char* what, const Read& read) {
  try {
    if (is_nested_too_deeply(json)) throw FileError("values are nested too deeply");
    const Json object = Json::parse(json);
    if (!object.is_object()) throw FileError("expected a JSON object");
    return read(object);
  } catch (const Json::exception& e) {
    throw FileError(std::string("not ") + what + ": " + e.what());
  } catch (const FileError& e) {
    throw FileError(std::string("not ") + what + ": " + e.what());
  }
}

// Calls visit(line number, line) for every line that has its end; says how many bytes those are.
template <class Visit>
std::size_t for_each_line(std::string_view text, const Visit& visit) {
  std::size_t begin = 0;
  for (std::size_t line = 1;; ++line) {
    const std::size_t end = text.find('\n', begin);
    if (end == std::string_view::npos) return begin;
    visit(line, text.substr(begin, end - begin));
    begin = end + 1;
  }
}

RoundMetrics round_at(const std::filesystem::path& path, std::size_t line, std::string_view json) {
  try {
    return round_from_json(json);
  } catch (const FileError& e) {
    throw FileError(path.string() + ":" + std::to_string(line) + ": " + e.what());
  }
}

}  // namespace

Measures measures_of(const RoundMetrics& metrics) {
  Measures measures = metrics.measures;
  if (!measures.are_of_numbers()) measures.accuracy = metrics.test_accuracy;
  measures.loss = metrics.test_loss;
  return measures;
}

Measures measures_of(const RunSummary& summary) {
  Measures measures = summary.final_measures;
  if (!measures.are_of_numbers()) measures.accuracy = summary.final_test_accuracy;
  return measures;
}

void set_measures(RoundMetrics& metrics, const Evaluation& evaluation) {
  if (evaluation.has_accuracy) metrics.test_accuracy = evaluation.accuracy();
  if (evaluation.has_loss) metrics.test_loss = evaluation.loss();
  metrics.test_named = evaluation.metrics;
  metrics.measures = measures_of(evaluation);
  metrics.measures.accuracy = metrics.measures.loss = std::nullopt;
}

std::string to_json(const RoundMetrics& m) {
  Json object{{"round", m.round},
              {"time_s", number(m.time_s)},
              {"wall_s", number(m.wall_s)},
              {"test_accuracy", number(m.test_accuracy)},
              {"test_loss", number(m.test_loss)},
              {"train_loss", number(m.train_loss)},
              {"clients", m.clients},
              {"dropped", m.dropped},
              {"rejected", m.rejected},
              {"bytes_up", m.bytes_up},
              {"bytes_down", m.bytes_down},
              {"bytes_control", m.bytes_control},
              {"staleness_mean", number(m.staleness_mean)},
              {"staleness_max", m.staleness_max},
              {"epsilon", number(m.epsilon)},
              {"reclipped", whole(m.reclipped)},
              {"clip_norm", number(m.clip_norm)},
              {"samples", m.samples},
              {"consensus_distance", number(m.consensus_distance)},
              {"clock", m.clock},
              {"rss_mb", number(m.rss_mb)},
              {"compression", text_or_null(m.compression)},
              {"client_accuracy", of_clients(m.client_accuracy)},
              {"client_accuracy_spread", spread_of(m.client_accuracy)}};
  write_measures(object, "test_", m.measures, beyond_loss());
  object["absent_clients"] = m.absent_clients;
  write_energy(object, m.energy);
  if (m.shortened > 0) object["shortened"] = m.shortened;
  if (m.gradient_max) object["gradient_max"] = number(m.gradient_max);
  if (m.exchanges) object["exchanges"] = *m.exchanges;
  if (m.epsilon_outsiders) object["epsilon_outsiders"] = number(m.epsilon_outsiders);
  if (m.sparsity) object["sparsity"] = number(m.sparsity);
  if (m.sums_given_up) object["sums_given_up"] = *m.sums_given_up;
  if (m.learning_rate) object["learning_rate"] = number(m.learning_rate);
  write_seconds(object, m.seconds);
  if (!m.stopped_early.empty()) object["stopped_early"] = m.stopped_early;
  write_named(object, "metrics", m.named);
  write_named(object, "test_metrics", m.test_named);
  write_site_metrics(object, "site_metrics", m.site_named);
  write_site_metrics(object, "site_test_metrics", m.site_test_named);
  object["sites"] = m.sites.size() <= RoundMetrics::kMostWrittenSites ? object_of(m.sites) : Json(nullptr);
  return dumped(object);
}

std::string to_json(const RunSummary& summary) { return dumped(object_of(summary), 2) + '\n'; }

RoundMetrics round_from_json(std::string_view json) {
  return read_object(json, "a round's metrics", [](const Json& object) {
    RoundMetrics m;
    m.round = integer<Round>(object, "round");
    m.time_s = number_or_nan(object, "time_s");
    m.wall_s = number_or_nan(object, "wall_s");
    m.test_accuracy = optional_number(object, "test_accuracy");
    m.test_loss = optional_number(object, "test_loss");
    m.train_loss = number_or_nan(object, "train_loss");
    m.clients = integer_or_zero<std::int64_t>(object, "clients");
    m.dropped = integer_or_zero<std::int64_t>(object, "dropped");
    m.shortened = integer_or_zero<std::int64_t>(object, "shortened");
    m.rejected = integer_or_zero<std::int64_t>(object, "rejected");
    m.bytes_up = integer_or_zero<std::uint64_t>(object, "bytes_up");
    m.bytes_down = integer_or_zero<std::uint64_t>(object, "bytes_down");
    m.bytes_control = integer_or_zero<std::uint64_t>(object, "bytes_control");
    m.staleness_mean = optional_number(object, "staleness_mean").value_or(0);
    m.staleness_max = integer_or_zero<std::int64_t>(object, "staleness_max");
    m.epsilon = optional_number(object, "epsilon");
    m.reclipped = optional_integer(object, "reclipped");
    m.clip_norm = optional_number(object, "clip_norm");
    m.samples = integer_or_zero<std::int64_t>(object, "samples");
    m.consensus_distance = optional_number(object, "consensus_distance");
    m.clock = text_or_empty(object, "clock");
    m.rss_mb = optional_number(object, "rss_mb");
    m.compression = text_or_empty(object, "compression");
    m.client_accuracy = of_clients(object, "client_accuracy");
    m.measures = read_measures(object, "test_", beyond_loss());
    m.absent_clients = integer_or_zero<std::int64_t>(object, "absent_clients");
    m.energy = read_energy(object);
    m.gradient_max = optional_number(object, "gradient_max");
    m.exchanges = optional_integer(object, "exchanges");
    m.epsilon_outsiders = optional_number(object, "epsilon_outsiders");
    m.sparsity = optional_number(object, "sparsity");
    m.sums_given_up = optional_integer(object, "sums_given_up");
    m.learning_rate = optional_number(object, "learning_rate");
    m.seconds = read_seconds(object);
    for (const Json& client : object.value("stopped_early", Json::array()))
      m.stopped_early.push_back(integer<ClientId>(Json{{"stopped_early", client}}, "stopped_early"));
    m.named = read_named(object, "metrics");
    m.test_named = read_named(object, "test_metrics");
    m.site_named = of_clients<SiteMetrics::mapped_type>(object, "site_metrics");
    m.site_test_named = of_clients<SiteMetrics::mapped_type>(object, "site_test_metrics");
    m.sites = read_sites(object);
    return m;
  });
}

RunSummary summary_from_json(std::string_view json) {
  return read_object(json, "a run's summary", summary_of);
}

std::vector<RoundMetrics> read_metrics(const std::filesystem::path& path) {
  const std::string text = read_text(path);
  std::vector<RoundMetrics> rounds;
  for_each_line(
      text, [&](std::size_t line, std::string_view json) { rounds.push_back(round_at(path, line, json)); });
  return rounds;
}

std::vector<RoundMetrics> cut_metrics(const std::filesystem::path& path, Round last) {
  std::vector<RoundMetrics> rounds;
  if (!std::filesystem::exists(path)) return rounds;
  const std::string text = read_text(path);
  std::string kept;
  for_each_line(text, [&](std::size_t line, std::string_view json) {
    RoundMetrics metrics = round_at(path, line, json);
    if (metrics.round > last) return;
    kept.append(json).append("\n");
    rounds.push_back(std::move(metrics));
  });
  write_atomically(path, kept);
  return rounds;
}

std::string to_json(const RecorderState& state) {
  Json object = object_of(state.totals);
  object["last_round"] = state.last_round;
  object["last_evaluated"] = state.last_evaluated;
  object["samples"] = state.samples;
  return dumped(object);
}

RecorderState recorder_state_from_json(std::string_view json) {
  return read_object(json, "a recorder's state", [](const Json& object) {
    return RecorderState{summary_of(object), integer<Round>(object, "last_round"),
                         integer<Round>(object, "last_evaluated"), integer<std::int64_t>(object, "samples")};
  });
}

}  // namespace gossamer
