#include "engine/settings/limits.h"

#include <sys/resource.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/strategy_rules.h"
#include "core/system/memory.h"
#include "engine/coordinators.h"
#include "peers/elastic/membership.h"
#include "peers/peer_state.h"
#include "privacy/privacy_plan.h"
#include "server/driver/update_store.h"
#include "server/phases/registry.h"
#include "server/sums/secure_sums.h"

namespace gossamer {

std::chrono::duration<double> patience(const Options& options, const std::string& key) {
  constexpr double kLongest = 1e9;
  return std::chrono::duration<double>(std::min(options.real(key), kLongest));
}

std::function<bool()> after_grace(std::function<bool()> stop_requested, std::chrono::seconds grace) {
  using Clock = std::chrono::steady_clock;
  return
      [requested = std::move(stop_requested), grace, since = std::optional<Clock::time_point>()]() mutable {
        if (!requested()) return false;
        if (!since) since = Clock::now();
        return Clock::now() - *since >= grace;
      };
}

std::uint64_t max_payload_bytes(const RunSetup& setup) {
  constexpr std::uint64_t kSlack = 1 << 16;  // for the bytes that a compressor may add to a small model
  const Options& options = setup.options;
  // A sparse update adds at most two bits of index per float (compression/sparse_indices.h). Peers may send
  // more floats than their models have.
  const std::uint64_t floats = setup.initial->values.size();
  const std::uint64_t shown = are_peers(options) ? most_peer_floats(options, *setup.initial->layout) : floats;
  // A membership message has an id and a length per peer.
  const auto members =
      static_cast<std::uint64_t>(membership::min_peers(options) > 0 ? options.integer("data.clients") : 0);
  const std::uint64_t model = shown * sizeof(float) + floats / 4 + 16 * members + kSlack;
  const DatasetFacts& facts = setup.examples;
  const ParameterLayout& layout = *setup.initial->layout;
  return std::max({model, setup.least_payload_bytes,
                   most_answer_bytes(options, facts.scale_width, facts.classes),
                   most_sum_bytes(options, layout, model, facts.scale_width, facts.classes)}) +
         (strategy_plans_rounds(options) ? most_settings_bytes(layout) : 0);
}

ZmqLimits zmq_limits(const Options& options, std::uint64_t max_payload) {
  using std::chrono::milliseconds;
  const auto timeout = std::chrono::ceil<milliseconds>(patience(options, "server.client_timeout_s"));
  ZmqLimits limits;
  limits.max_payload_bytes = max_payload;
  limits.incoming_bytes = usable_memory() / 2;
  limits.heartbeat_timeout = timeout;
  limits.heartbeat_interval = std::min<milliseconds>(timeout / 4, std::chrono::seconds(1));
  limits.crawl_timeout = std::chrono::ceil<milliseconds>(patience(options, "server.crawl_timeout_s"));
  // How long a broken connection may take to resume. A killed process looks the same, and counts as lost only
  // then.
  limits.resume_timeout = std::min<milliseconds>(timeout / 4, std::chrono::seconds(10));
  // Elastic peers wait less, since all stall for a missing peer, which can join again anyway.
  if (membership::min_peers(options) > 0)
    limits.resume_timeout = std::min(limits.resume_timeout, milliseconds(1'000));
  return limits;
}

// Also sets `needed`, the processes whose loss ends the run. A server's clients are not among them, since
// they can register again (SiteWait).
ZmqLimits zmq_limits(const RunSetup& setup) {
  const Options& options = setup.options;
  ZmqLimits limits = zmq_limits(options, max_payload_bytes(setup));
  if (membership::min_peers(options) > 0 || options.integer("server.replicas") > 0) return limits;
  const TopologyKind kind = topologies().make(options)->kind();
  using Kind = NeededPeers::Kind;
  if (kind != TopologyKind::server) {
    limits.needed = {Kind::client, 0, kind == TopologyKind::gossip ? options.integer("cohort.min_size") : 0};
  } else if (options.integer("server.shards") > 1) {
    limits.needed = {Kind::shard, options.integer("data.clients")};
  } else {
    limits.needed = {Kind::aggregator, options.integer("data.clients"), 1};
  }
  return limits;
}

void check_reachable(const std::string& key, const std::string& listen, const std::string& whom) {
  if (listen.starts_with("tcp://0.0.0.0:") || listen.starts_with("tcp://*:") ||
      listen.starts_with("tcp://[::]:"))
    throw ConfigError(key + " = " + listen + ": " + whom +
                      " are told this address; give that of one network, like tcp://10.0.0.5:*");
}

void raise_open_file_limit(std::int64_t connections) {
  constexpr std::int64_t kOthers = 100;  // libraries, the run's own files
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  if (connections == 0 || limit.rlim_max == RLIM_INFINITY ||
      std::cmp_greater_equal(limit.rlim_max, connections + kOthers))
    return;
  log_warning("this process may open " + std::to_string(limit.rlim_max) + " files, too few for " +
              std::to_string(connections) +
              " connections; raise its limit (ulimit -Hn, LimitNOFILE of systemd)");
}

std::shared_ptr<UpdateStore> make_update_store(const RunSetup& setup) {
  return std::make_shared<UpdateStore>(
      UpdateStore::Settings{max_payload_bytes(setup), privacy_plan(setup.options).is_private()});
}

}  // namespace gossamer
