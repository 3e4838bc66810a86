#include "engine/site/site.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "comms/zmq_transport.h"
#include "core/logging.h"
#include "core/tensors/narrow_form.h"
#include "engine/adoption.h"
#include "engine/limits.h"
#include "engine/security.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "engine/site_privacy.h"

namespace gossamer {
namespace {

// Empty if none is set.
std::string first_site_setting(const Options& options) {
  for (const char* key : {"site.record", "site.policy", "site.stay"}) {
    if (options.changed(key)) return key + (" = " + options.raw(key));
  }
  return {};
}

std::filesystem::path key_of_record(const Options& options) {
  std::filesystem::path file = options.text("security.key_file");
  if (file.empty() || options.integer("client.id") < 0)
    throw ConfigError(
        "site.record = " + options.text("site.record") +
        ": needs client.id and security.key_file, with a signing key beside it; gossamer enrol makes them");
  if (has_key_folder(options)) file /= options.raw("client.id");
  return file.replace_extension(".sign");
}

}  // namespace

std::string id_in(const RunDescription& run, const char* key) {
  const auto found = run.keys.find(key);
  return found != run.keys.end() && is_random_id(found->second) ? found->second : std::string();
}

void check_site_settings(const Options& options, const RunDescription& run) {
  const std::string own = first_site_setting(options);
  const std::string& topology = options.text("topology.name");
  if (!own.empty() && topology != "parameter_server" && topology != "tree")
    throw ConfigError(own + ": does not cover the connections between peers of topology.name = " + topology);
  if (options.text("site.record").empty()) return;
  if (topology == "tree" || options.integer("server.shards") > 1)
    throw ConfigError(own +
                      ": needs a single server, which keeps its signatures; this run has a tree or shards");
  if (id_in(run, kRunIdKey).empty()) throw ConfigError(own + ": this server keeps no signatures");
}

Site::Site(Options given) : given_(std::move(given)), policy_(SitePolicy::of(given_)) {
  if (const std::string own = first_site_setting(given_);
      !own.empty() && (given_.flag("client.standby") || given_.integer("client.processes") > 1))
    throw ConfigError(own + ": not possible with client.standby or client.processes");
  policy_.check_server(given_);
  if (const std::string& file = given_.text("site.record"); !file.empty())
    record_.emplace(file, key_of_record(given_), [this](const RecordLine& line) { spent_.follow(line); });
}

std::optional<RunDescription> Site::next_run(const Stop& stop, bool skips_ended_run) {
  if (record_) record_->require_whole();
  std::optional<Options> patient;
  if (stays()) {
    patient.emplace(given_).set("client.server_timeout_s", "1e9");
    log_info("waiting for a run at " + given_.text("server.connect"));
  }
  for (;; pause(stop)) {
    std::optional<RunDescription> run =
        ask_server(patient ? *patient : given_, stop, skips_ended_run || stays());
    if (const std::string own = first_site_setting(given_); !run && !own.empty() && !stop())
      throw ConfigError(own + ": " + kNoDescription);
    if (!run || declined_.empty() || declined_ != id_in(*run, kStartIdKey)) return run;
  }
}

void Site::decline(const RunDescription& run) {
  declined_ = id_in(run, kStartIdKey);
  pause_ = {};
}

void Site::pause(const Stop& stop) {
  using std::chrono::milliseconds;
  pause_ = std::clamp(2 * pause_, milliseconds(200), milliseconds(30'000));
  const auto end = Transport::Clock::now() + pause_;
  while (!stop() && Transport::Clock::now() < end) std::this_thread::sleep_for(milliseconds(50));
}

void Site::check_named_columns(const RunDescription& run) {
  const auto named = run.keys.find("data.columns");
  if (named == run.keys.end()) return;
  try {
    SitePolicy::of(given_).check_columns(columns_in(named->second));
  } catch (const PolicyRefusal& refusal) {
    refuse(id_in(run, kRunIdKey), refusal);
    throw;
  }
}

void Site::admit(Options& options, const RunDescription& run, const UsedColumns& columns) {
  check_site_settings(options, run);
  const std::string id = id_in(run, kRunIdKey);
  policy_ = SitePolicy::of(given_);  // its owner may have changed it during the wait
  try {
    policy_.check_server(given_);
    policy_.check_run(options, id, columns, spent_);
  } catch (const PolicyRefusal& refusal) {
    refuse(id, refusal);
    throw;
  }
  if (policy_.least_cohort > options.integer("privacy.least_cohort") &&
      options.text("privacy.secure_aggregation") != "none")
    options.set("privacy.least_cohort", std::to_string(policy_.least_cohort));
  if (const std::filesystem::path states = options.text("client.state_dir");
      !states.empty() && (record_ || stays()))
    options.set("client.state_dir", (states / (record_ ? id : std::to_string(run.digest))).string());
  if (std::exchange(id_, id) != id) pause_ = {};
  if (!record_) return;

  trained_ = {};
  noise_ = own_noise(options);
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
                   {"salt", random_id()}});  // so that a hash tells this server nothing of earlier runs
}

void Site::refuse(const std::string& id, const PolicyRefusal& refusal) {
  if (record_)
    record_->append({{"run", id},
                     {"kind", "refusal"},
                     {"server", given_.text("server.connect")},
                     {"rule", refusal.rule()}});
  ZmqClientSettings settings = client_settings(given_, zmq_limits(given_, kMaxTextBytes));
  settings.limits.resume_timeout = {};
  const std::int64_t client = given_.integer("client.id");
  Frame frame = encode_text(FrameType::site, 0, client < 0 ? kUnassignedClient : client, refusal.rule());
  frame.header.sequence = kRunRefused;
  const auto server = make_zmq_client(settings);
  static_cast<void>(server->send(0, frame));
  static_cast<void>(server->flush(Transport::Clock::now() + std::chrono::seconds(10)));
}

}  // namespace gossamer
