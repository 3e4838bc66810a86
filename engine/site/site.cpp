#include "engine/site/site.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "comms/zmq/zmq_transport.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/settings/split_learning.h"
#include "core/tensors/narrow_form.h"
#include "core/text/text.h"
#include "engine/fleet/security.h"
#include "engine/rules/notices.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "engine/site/site_privacy.h"
#include "engine/site/state_home.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

// Returns "NAME = VALUE" of the first site.* setting in use; empty if none is.
std::string first_site_setting(const Options& options) {
  for (const char* key : {"site.record", "site.policy", "site.stay"}) {
    if (options.changed(key)) return key + (" = " + options.raw(key));
  }
  return {};
}

std::filesystem::path record_signing_key_file(const Options& options) {
  std::filesystem::path file = options.text("security.key_file");
  if (file.empty() || options.integer("client.id") < 0)
    throw ConfigError(
        "site.record = " + options.text("site.record") +
        ": needs client.id and security.key_file, with a signing key beside it; gossamer enrol makes them");
  if (has_key_folder(options)) file /= options.raw("client.id");
  return file.replace_extension(".sign");
}

void check_site_settings(const Options& options, const RunDescription& run) {
  const std::string own = first_site_setting(options);
  const std::string& topology = options.text("topology.name");
  if (!own.empty() && (is_pipelined(options) || is_split_learning(options)))
    throw ConfigError(own +
                      ": does not cover pipelines and split learning, so this site stays out of the run");
  if (!own.empty() && !has_root_server(options))
    throw ConfigError(own + ": does not cover the connections between peers of topology.name = " + topology);
  if (options.text("site.record").empty()) return;
  if (has_aggregator_tree(options) || options.integer("server.shards") > 1)
    throw ConfigError(own +
                      ": needs a single server, which keeps its signatures; this run has a tree or shards");
  if (run_description_entry(run, kRunIdKey).empty())
    throw ConfigError(own + ": this server keeps no signatures");
}

}  // namespace

std::string run_description_entry(const RunDescription& run, const char* key) {
  const auto found = run.keys.find(key);
  return found != run.keys.end() && is_random_id(found->second) ? found->second : std::string();
}

bool may_report_doubts(const Options& options) {
  return !is_private_run(options) && !has_secure_aggregation(options);
}

Site::Site(Options given, Use use) : given_(std::move(given)), use_(use), policy_(SitePolicy::of(given_)) {
  if (const std::string own = first_site_setting(given_);
      !own.empty() && (given_.flag("client.standby") || given_.integer("client.processes") > 1))
    throw ConfigError(own + ": not possible with client.standby or client.processes");
  policy_.check_server(given_);
  const std::string& file = given_.text("site.record");
  if (file.empty()) return;
  const auto follow = [this](const RecordLine& line) { spent_.add_record_line(line); };
  if (use == Use::trial) {
    read_own_record(file, record_signing_key_file(given_), follow);
  } else {
    record_.emplace(file, record_signing_key_file(given_), follow);
  }
}

std::optional<RunDescription> Site::next_run(const StopRequested& stop, bool skips_ended_run) {
  using std::chrono::milliseconds;
  budget_.reset();
  if (record_) record_->require_all_lines_written();
  if (std::exchange(has_failed_, false)) {
    pause_ = std::clamp(2 * pause_, milliseconds(200), milliseconds(30'000));
    const auto end = Transport::Clock::now() + pause_;
    while (!stop() && Transport::Clock::now() < end) std::this_thread::sleep_for(milliseconds(50));
  } else if (stays()) {
    log_info("waiting for a run at " + given_.text("server.connect"));
  }
  Options asking = given_;
  if (stays()) asking.set("client.server_timeout_s", "1e9");
  std::optional<RunDescription> run = fetch_run_description(asking, stop, skips_ended_run || stays());
  if (const std::string own = first_site_setting(given_); !run && !own.empty() && !stop())
    throw ConfigError(own + ": " + kNoDescription);
  if (run && start_ != run_description_entry(*run, kStartIdKey)) {
    start_ = run_description_entry(*run, kStartIdKey);
    failure_.clear();
    pause_ = {};
  }
  return run;
}

void Site::fail(const Error& error) {
  has_failed_ = true;
  if (std::exchange(failure_, error.what()) != error.what()) log_error(failure_);
}

void Site::check_description(const RunDescription& run) {
  may_have_read_data_ = false;
  policy_ = SitePolicy::of(given_);
  try {
    if (const auto named = run.keys.find("data.columns"); named != run.keys.end())
      policy_.check_columns(parse_column_names(named->second));
  } catch (const PolicyRefusal& refusal) {
    refuse(run_description_entry(run, kRunIdKey), refusal);
    throw;
  }
  // Check this before resolve(), whose message would advise the site to drop its policy.
  check_site_settings(adopt_run_settings(given_, run), run);
  may_have_read_data_ = true;
}

void Site::report_failed_setup(const RunDescription& run, const Error& error) {
  const auto lacks = [&](const char* key) { return !run.keys.contains(key) || run.keys.at(key) == "none"; };
  const bool is_private = !lacks("privacy.mechanism") || !lacks("privacy.secure_aggregation") ||
                          !may_report_doubts(given_) || policy_.epsilon || policy_.secure_sums ||
                          policy_.least_cohort > 0;
  if (!is_private || !may_have_read_data_) report_refusal(run, error);
}

void Site::report_refusal(const RunDescription& run, const Error& error) {
  const bool is_told = dynamic_cast<const PolicyRefusal*>(&error) != nullptr || failure_ == error.what();
  if (use_ == Use::trial || is_told) return;
  const std::string_view line = error.what();
  const OptionSpec* const blamed = given_.schema().find(line.substr(0, line.find_first_of(" :")));
  const std::string key = blamed != nullptr ? blamed->key : "";
  if (record_)
    record_->append({{"run", run_description_entry(run, kRunIdKey)},
                     {"kind", "refusal"},
                     {"server", given_.text("server.connect")},
                     {"setting", key}});
  send_notice(kSetupFailed, key);
}

void Site::admit(Options& options, const RunDescription& run, const SiteData& data) {
  check_site_settings(options, run);
  const std::string id = run_description_entry(run, kRunIdKey);
  policy_ = SitePolicy::of(given_);  // reread, since the file may have changed during the wait
  try {
    policy_.check_server(given_);
    policy_.check_run(options, id, data.columns, spent_);
  } catch (const PolicyRefusal& refusal) {
    refuse(id, refusal);
    throw;
  }
  if (policy_.least_cohort > options.integer("privacy.least_cohort") && has_secure_aggregation(options))
    options.set("privacy.least_cohort", std::to_string(policy_.least_cohort));
  id_ = id;
  if (use_ == Use::real) choose_state_folder(options, run);
  open_budget(options, run, data.path);
  if (use_ == Use::trial) return;
  record_joining(options, run, data.columns);
  report_doubts(data.doubts, may_report_doubts(options));
  if (!options.flag("devices.emulated")) announce_ignored_device_settings(options);
}

void Site::open_budget(Options& options, const RunDescription& run, const std::string& data_path) {
  budget_.reset();
  options.unset(kLedgerDirKey);
  options.unset(kUpdatesLeftKey);
  if (!is_private_run(options) || options.real("privacy.noise_multiplier") == 0) return;
  std::filesystem::path path = data_path;
  for (const std::string& other :
       {given_.text("data.path"), given_.text("site.script"), std::string("/proc/self/exe")}) {
    if (path.empty()) path = other;
  }
  std::error_code unresolved;
  budget_.emplace(given_, std::filesystem::weakly_canonical(std::filesystem::absolute(path), unresolved));
  const std::string id = run_description_entry(run, kRunIdKey), &own = options.text("client.state_dir");
  try {
    if (use_ == Use::real)
      budget_->open(options, id,
                    own.empty() ? default_state_dir(options, run, data_path) : std::filesystem::path(own));
    budget_->check(options, id);
  } catch (const ConfigError& refusal) {
    budget_.reset();
    report_refusal(run, refusal);
    throw;
  }
}

void Site::choose_state_folder(Options& options, const RunDescription& run) {
  const std::filesystem::path top = options.text("client.state_dir");
  if (top.empty() || (!record_ && !stays())) return;
  const std::filesystem::path by_settings = top / std::to_string(run.digest);
  options.set("client.state_dir", (id_.empty() ? by_settings : top / id_).string());
  if (record_ || id_.empty()) return;
  std::error_code ignored;
  std::filesystem::rename(by_settings, top / id_, ignored);  // adopts the states that earlier versions stored
}

void Site::record_joining(const Options& options, const RunDescription& run, const UsedColumns& columns) {
  if (!record_) return;
  trained_ = {};
  noise_ = site_noise_record(options);
  delta_ = policy_.epsilon ? policy_.delta : options.real("privacy.delta");
  tensors_ = run.tensors;
  has_narrow_models_ = has_narrow_models(options, tensors_);
  record_->append({{"run", id_},
                   {"kind", "join"},
                   {"server", given_.text("server.connect")},
                   {"server_key", public_key_of_server(given_)},
                   {"client", given_.integer("client.id")},
                   {"sync", options.text("sync.mode")},
                   {"columns", columns.value_or(std::vector<std::string>())},
                   {"privacy", accepted_guarantee(options)},
                   {"noise", noise_},
                   {"delta", delta_},
                   {"salt", random_id()}});  // keeps line hashes from revealing earlier runs to this server
}

void Site::report_doubts(const std::vector<TableDoubt>& doubts, bool tells_server) {
  if (doubts.empty()) return;
  std::string text;
  for (const TableDoubt& doubt : doubts) text += (text.empty() ? "" : "; ") + doubt.text;
  log_warning(text + (tells_server ? "; the server is told so" : "; in this run the server is not told"));
  if (!tells_server) return;
  if (record_) record_->append({{"run", id_}, {"kind", "warning"}, {"bytes", text.size()}, {"reason", text}});
  send_notice(kDoubts, text);
}

void Site::refuse(const std::string& id, const PolicyRefusal& refusal) {
  if (use_ == Use::trial || failure_ == refusal.what()) return;
  if (record_)
    record_->append({{"run", id},
                     {"kind", "refusal"},
                     {"server", given_.text("server.connect")},
                     {"rule", refusal.rule()}});
  send_notice(kRunRefused, refusal.rule());
}

void Site::send_notice(std::uint64_t notice, const std::string& text) const {
  ZmqClientSettings settings = client_settings(given_, zmq_limits(given_, kMaxTextBytes));
  settings.limits.resume_timeout = {};
  const std::int64_t client = given_.integer("client.id");
  Frame frame = encode_text(FrameType::site, 0, client < 0 ? kUnassignedClient : client, text);
  frame.header.sequence = notice;
  const auto server = make_zmq_client(settings);
  static_cast<void>(server->send(0, frame));
  static_cast<void>(server->flush(Transport::Clock::now() + std::chrono::seconds(10)));
}

}  // namespace gossamer
