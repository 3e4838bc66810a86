#include <cmath>
#include <string>

#include "client/descriptions.h"
#include "comms/topologies/topology.h"
#include "core/cohort/cohort_size.h"
#include "core/logging.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/notices.h"
#include "privacy/secure_sum/settings.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

// Returns the number of clients in one secure sum; in a tree, that of the last aggregator.
std::size_t clients_per_secure_sum(const Options& options) {
  const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients"));
  return static_cast<std::size_t>(cohort_size(
      tree ? options_of_node(options, *tree, tree->aggregator(tree->aggregators() - 1)) : options));
}

// P(X > most) for a binomial X. Requires 0 < p < 1.
double binomial_tail(std::size_t trials, double p, std::size_t most) {
  const auto n = static_cast<double>(trials);
  double tail = 1, log_mass = n * std::log1p(-p);
  for (std::size_t lost = 0; lost <= most; ++lost) {
    const auto k = static_cast<double>(lost);
    tail -= std::exp(log_mass);
    log_mass += std::log((n - k) / (k + 1) * p / (1 - p));
  }
  return tail;
}

std::string trust_assumptions_text(const Options& options, const secure_sum::Settings& settings) {
  // Only a simulation, which has all data anyway, begins without that key.
  if (settings.scheme == secure_sum::Scheme::two_servers &&
      options.text("security.second_server_key").empty())
    return "a stand-in in this process is the second server, and protects nothing";
  const bool has_roster = settings.threat == secure_sum::Threat::lying;
  const std::string server =
      has_roster
          ? "with the roster it holds against a lying server, if each site has made its own signing key"
          : "without security.roster it holds only against a curious server, which follows the protocol";
  return settings.scheme == secure_sum::Scheme::two_servers
             ? server + ", and only if the two servers do not collude"
             : server;
}

}  // namespace

void announce_secure_sum(const Options& options) {
  const auto settings = secure_sum::settings_of(options);
  if (!settings) return;
  const std::size_t clients = clients_per_secure_sum(options);
  const std::uint32_t lost = settings->most_lost_among(clients);
  log_info("secure aggregation (" + options.text("privacy.secure_aggregation") + "): sums of " +
           std::to_string(clients) + " clients, of which " + std::to_string(lost) + " may be lost and " +
           std::to_string(settings->most_colluding_among(clients)) + " may collude; " +
           trust_assumptions_text(options, *settings));
  const AlgorithmRules& algorithm = rules_of_algorithm(options);
  if (algorithm.traits.client_state && !algorithm.companion.empty() && options.real("cohort.deadline_s") > 0)
    log_warning("algorithm.name = " + options.text("algorithm.name") +
                ": a round that cohort.deadline_s makes the server give up moves the clients' states and not "
                "the server's, which biases the model; check sums_given_up, or use fedprox");
  constexpr double kManyRounds = 0.05;
  const double dropout = options.real("devices.dropout");
  if (dropout == 0) return;
  const double given_up = dropout < 1 ? binomial_tail(clients, dropout, lost) : 1;
  if (given_up > kManyRounds)
    log_warning("devices.dropout = " + options.raw("devices.dropout") + ": with privacy.lost = " +
                options.raw("privacy.lost") + " about " + std::to_string(std::lround(100 * given_up)) +
                "% of the rounds lose too many clients and are given up; give a larger privacy.lost");
}

}  // namespace gossamer
