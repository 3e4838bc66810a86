#include "engine/settings/adoption.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "comms/joining/describing.h"
#include "core/error.h"
#include "core/settings/agreed_digest.h"
#include "core/settings/key_scope.h"
#include "core/settings/pooled_data.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/fleet/security.h"
#include "engine/settings/limits.h"
#include "engine/site/site_privacy.h"

namespace gossamer {
namespace {

constexpr const char* kModuleChecksumKey = "model.file_checksum";
constexpr const char* kTraceKey = "devices.trace";

// Returns whether the site has left this setting to be derived, so that it takes the server's value.
bool is_left_to_server(const Options& given, const OptionSpec& spec, const std::string& theirs) {
  constexpr auto kWorkedOut = std::to_array<std::string_view>(
      {"client.lr_schedule.cosine.later_rounds", "client.lr_schedule.cosine.rounds", "data.classes",
       "data.columns", "data.fill", "data.split", "privacy.lot_size", "privacy.sampling_rate",
       "pruning.end_round", "pruning.start_round", "quantization.warmup_rounds"});
  if (!given.given(spec.key) || spec.key == kModuleChecksumKey || spec.key == "distillation.teacher_checksum")
    return true;
  // The site's budget decides whether the run's epsilon fits (Site::open_budget()).
  if (spec.key == "privacy.target_epsilon") return true;
  if (spec.key == "privacy.delta" && parse_number<double>(theirs).value_or(1) < given.real(spec.key))
    return true;
  // A guess yields, unless it protects the site or describes its files.
  const bool is_of_site =
      spec.key.starts_with("privacy.") ||
      (spec.key.starts_with("data.") && spec.key != "data.clients" && spec.key != "data.standardize");
  if (given.source(spec.key).origin == Origin::guessed && !is_of_site) return true;
  // A site that has all the data lets the server decide who evaluates.
  if (spec.key == "server.evaluate" && has_pooled_data(given)) return true;
  if (spec.key == "split.cut" || spec.key == "split.objective")
    return given.raw("split.cut") == "auto" && !theirs.empty();
  return given.raw(spec.key) == spec.default_value && std::ranges::contains(kWorkedOut, spec.key);
}

// Returns whether the site has the config.ini of another run than the server's. It still enforces that run's
// privacy.
bool has_outdated_choices(const Options& site, const RunDescription& run) {
  bool is_outdated = false;
  for (const auto& [key, theirs] : run.keys) {
    const OptionSpec* const spec = site.schema().find(key);
    if (spec == nullptr || scope_of(*spec) != Scope::shared || !site.is_stored(key) ||
        is_left_to_server(site, *spec, theirs) || value_for_comparison(site, key) == theirs)
      continue;
    if (key.starts_with("privacy.")) return false;
    is_outdated = true;
  }
  return is_outdated;
}

std::string value_for_message(const std::string& value) {
  constexpr std::size_t kMostBytes = 200;
  if (value.empty()) return "\"\"";
  return value.size() <= kMostBytes ? value : value.substr(0, kMostBytes) + "...";
}

// Collects the settings in which a site differs from its server.
class Contradictions {
 public:
  void compare(const Options& options, const std::string& key, const std::string& theirs) {
    const std::string ours = value_for_comparison(options, key);
    if (ours == theirs) return;
    const std::string file = is_file_path_value(key, options.raw(key)) ? options.raw(key) + ", " : "";
    found_.push_back(key + " = " + file + value_for_message(ours) + " here, " + value_for_message(theirs) +
                     " at the server");
    has_privacy_ = has_privacy_ || key.starts_with("privacy.");
    has_file_ = has_file_ || is_file_path_value(key, theirs);
  }

  void throw_if_any() {
    constexpr std::size_t kMostNamed = 4;
    const std::size_t count = found_.size();
    if (count == 0) return;
    if (count > kMostNamed) {
      found_.resize(kMostNamed);
      found_.push_back(std::to_string(count - kMostNamed) + " more");
    }
    const std::string remedy =
        has_privacy_ ? "a site enforces its privacy settings, so agree on them with its operator"
        : has_file_  ? "give a copy of the server's file"
        : count == 1 ? "leave it out"
                     : "leave them out";
    throw ConfigError(joined(found_, "; ") + "; " + remedy);
  }

 private:
  std::vector<std::string> found_;
  bool has_privacy_ = false, has_file_ = false;
};

std::string tensor_for_message(const TensorSpec& tensor) {
  std::vector<std::string> extents;
  extents.reserve(tensor.shape.size());
  for (const std::int64_t extent : tensor.shape) extents.push_back(std::to_string(extent));
  return value_for_message(tensor.name) + " [" + value_for_message(joined(extents)) + "] " +
         std::string(name_of(tensor.type)) + (tensor.role == TensorRole::frozen ? " frozen" : "") +
         (tensor.role == TensorRole::buffer ? " buffer" : "") + (tensor.personal ? " personal" : "");
}

void check_same_tensors(const std::vector<TensorSpec>& ours, const std::vector<TensorSpec>& theirs) {
  const auto [here, there] =
      std::ranges::mismatch(ours, theirs, [](const TensorSpec& a, const TensorSpec& b) {
        return a.name == b.name && a.shape == b.shape && a.role == b.role && a.personal == b.personal &&
               a.type == b.type;
      });
  if (here == ours.end() && there == theirs.end()) return;
  throw ConfigError("the model has " + (here == ours.end() ? "no more tensors" : tensor_for_message(*here)) +
                    " here, " + (there == theirs.end() ? "no more tensors" : tensor_for_message(*there)) +
                    " at the server; this site's data has another number of classes or features than the "
                    "server's, or its module other tensors");
}

void adopt_app_settings(const RunDescription& run, Options& site) {
  for (const auto& [key, value] : site.app()) {
    const auto theirs = run.keys.find(key);
    if (theirs != run.keys.end() && theirs->second == value) continue;
    throw ConfigError(key + " = " + value_for_message(value) + " here, " +
                      (theirs == run.keys.end() ? "not set" : value_for_message(theirs->second)) +
                      " at the server; leave it out");
  }
  for (const auto& [key, value] : run.keys) {
    if (Options::is_app_key(key)) site.set(key, value);
  }
}

}  // namespace

RunDescription describe_run(const Options& options, const ParameterLayout& layout,
                            std::uint64_t max_payload) {
  RunDescription run;
  for (const OptionSpec& spec : options.schema().specs()) {
    if (scope_of(spec) != Scope::site && options.applies(spec))
      run.keys[spec.key] = value_for_comparison(options, spec.key);
  }
  if (options.text("data.fill") == options.text("data.measured_fill")) run.keys.erase("data.fill");
  if (!options.text(kTraceKey).empty()) run.keys[kTraceKey] = "a file";
  run.keys.insert(options.app().begin(), options.app().end());
  run.tensors = layout.tensors();
  run.digest = agreed_digest(options);
  run.layout_fingerprint = layout.fingerprint();
  run.max_payload = max_payload;
  run.tensors_only =
      options.schema().find("server.tensors_only") != nullptr && options.flag("server.tensors_only");
  return run;
}

#ifdef GOSSAMER_HAVE_ZMQ
std::optional<RunDescription> fetch_run_description(const Options& given,
                                                    const std::function<bool()>& stop_requested,
                                                    bool skips_ended_run) {
  ZmqClientSettings settings = client_settings(given, zmq_limits(given, kMostDescriptionBytes));
  // Use no session, since the server would wait for its end. A lost request is simply repeated.
  settings.limits.resume_timeout = settings.limits.linger = {};
  const std::int64_t id = given.integer("client.id");
  return ask_for_description(*make_zmq_client(settings),
                             {id < 0 ? kUnassignedClient : id, patience(given, "client.server_timeout_s"),
                              stop_requested, skips_ended_run});
}
#endif

Options adopt_run_settings(const Options& of_site, const RunDescription& run) {
  Options given = of_site;
  if (has_outdated_choices(given, run)) given.forget_stored();
  if (const auto topology = run.keys.find("topology.name");
      topology != run.keys.end() && topology->second == "gossip")
    move_compression_up_to_down(given);  // as the server did with its settings
  Options adopted = given;
  Contradictions contradictions;
  // The site's own schema decides what is adopted, whatever else the server has sent.
  for (const OptionSpec& spec : given.schema().specs()) {
    const auto theirs = run.keys.find(spec.key);
    const Scope scope = scope_of(spec);
    if (theirs == run.keys.end() || scope == Scope::site) continue;
    if (!is_left_to_server(given, spec, theirs->second) || is_file_path_value(spec.key, theirs->second)) {
      // The site's data completes data.columns and data.classes, so check_site_matches_server() compares them
      // later.
      if (scope == Scope::shared && spec.key != "data.columns" && spec.key != "data.classes")
        contradictions.compare(given, spec.key, theirs->second);
      continue;
    }
    try {
      adopted.set(spec.key, theirs->second, {Origin::server, "as at the server"});
    } catch (const ConfigError& error) {
      throw ConfigError(std::string("the server has ") + error.what() +
                        (spec.choices.empty() ? "" : "; this executable lacks it, so run the server's"));
    }
  }
  contradictions.throw_if_any();
  if (given.flag("devices.emulated") && run.keys.contains(kTraceKey) && given.text(kTraceKey).empty())
    throw ConfigError(
        "devices.trace is missing: with devices.emulated = true, give a copy of the server's file");
  adopt_app_settings(run, adopted);
  check_site_privacy(given, adopted);
  return adopted;
}

void check_site_matches_server(const Options& options, const ParameterLayout& layout,
                               const RunDescription& run) {
  Contradictions contradictions;
  std::vector<std::string> not_sent;
  for (const OptionSpec& spec : options.schema().specs()) {
    const auto theirs = run.keys.find(spec.key);
    if (theirs != run.keys.end() && scope_of(spec) == Scope::shared)
      contradictions.compare(options, spec.key, theirs->second);
    if (theirs == run.keys.end() && is_in_digest(spec) && options.applies(spec) && spec.key != "model.file" &&
        spec.key != kTraceKey)
      not_sent.push_back(spec.key);
  }
  contradictions.throw_if_any();
  check_same_tensors(layout.tensors(), run.tensors);
  if (agreed_digest(options) == run.digest) return;
  throw ConfigError(
      not_sent.empty() ? "the server has settings that this program lacks; run the same program on both sides"
                       : joined(not_sent) + ": not sent by the server, and different there; give its values");
}

}  // namespace gossamer
