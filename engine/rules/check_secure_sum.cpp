#include <numeric>

#include "compression/summed_form.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/stored_values.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "privacy/secure_sum/settings.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

using SumSettings = secure_sum::Settings;

constexpr const char* kSumScheme = "privacy.secure_aggregation";

[[noreturn]] void refuse_with_secure_sum(const Options& options, const std::string& key,
                                         const std::string& why, const std::string& remedy) {
  refuse(setting_with_value(options, key) + ": with " + setting_with_value(options, kSumScheme) + ' ' + why +
         "; " + remedy);
}

// Refuses the methods that need a single client's update or report, which secure aggregation hides.
void check_methods_for_secure_sum(const Options& options, const AlgorithmTraits& algorithm) {
  if (options.changed("server.outlier_factor") && options.real("server.outlier_factor") > 0)
    refuse_with_secure_sum(options, "server.outlier_factor", "the server cannot measure an update",
                           "leave it out");
  if (const auto reason = why_not_summable(options)) refuse(*reason);
  if (algorithm.client_state && options.real("devices.dropout") > 0 &&
      !rules_of_algorithm(options).companion.empty())
    refuse_with_secure_sum(options, "devices.dropout",
                           "rounds may be given up, after which the states of " +
                               setting_with_value(options, "algorithm.name") + " would not fit the server's",
                           "leave it out");
}

void check_secure_sum_keys(const Options& options, const SumSettings& settings, RunsIn place) {
  const bool has_roster = !options.text("security.roster").empty();
  if (has_roster && !options.flag("privacy.signed"))
    refuse(setting_with_value(options, "security.roster") +
           ": the run has privacy.signed = false, so a lying server could invent clients; the server needs "
           "the roster too");
  if (!has_roster && options.flag("privacy.signed"))
    refuse("security.roster is missing: the run has privacy.signed = true; get the roster outside the run");
  if (!has_roster && !options.text("security.signing_key").empty())
    refuse(setting_with_value(options, "security.signing_key") +
           ": only used with security.roster; give that too");
  if (has_roster && !options.text("model.personal").empty() && !options.text("model.initial").empty())
    refuse(setting_with_value(options, "model.initial") +
           ": with security.roster and model.personal a lying server could send each client other layers; "
           "leave one of them out");
  if (settings.scheme != secure_sum::Scheme::two_servers) return;
  // The stand-in's key is public, so an MPI job has one only if it resumes a run that had one.
  const bool is_real = place == RunsIn::zmq || !options.text("server.second").empty() ||
                       (place == RunsIn::mpi && stored_setting(options, "server.second") != "");
  if (is_real && options.text("security.second_server_key").empty())
    refuse("security.second_server_key is missing: " + setting_with_value(options, kSumScheme) +
           " needs the public key of gossamer second-server, from its operator");
}

std::optional<Fault> fault_of_cohort_size(const SumSettings& settings, std::int64_t clients) {
  if (clients > secure_sum::kMostClients)
    return malformed(std::to_string(clients) + " clients: expected at most " +
                     std::to_string(secure_sum::kMostClients));
  std::vector<ClientId> cohort(static_cast<std::size_t>(clients));
  std::iota(cohort.begin(), cohort.end(), 0);
  const auto context = settings.context(0, {1, 0}, std::move(cohort), {1});
  return context ? std::nullopt : std::optional(context.fault());
}

std::vector<std::int64_t> secure_sum_cohort_sizes(const Options& options, const TreePlan* tree) {
  if (tree == nullptr) return {cohort_size(options)};
  std::vector<std::int64_t> sizes;
  for (std::int64_t j = 0; j < tree->aggregators(); ++j) {
    const TreeNode& node = tree->aggregator(j);
    const bool is_new =
        j == 0 || !tree->aggregator(j - 1).over_clients || tree->aggregator(j - 1).children != node.children;
    if (node.over_clients && is_new) sizes.push_back(cohort_size(options_of_node(options, *tree, node)));
  }
  return sizes;
}

void check_secure_sum_cohorts(const Options& options, const SumSettings& settings, const TreePlan* tree) {
  if (const auto fault = fault_of_secure_cohorts(options, tree))
    refuse(
        setting_with_value(options, options.integer("cohort.size") > 0 ? "cohort.size" : "cohort.fraction") +
        ": with " + setting_with_value(options, kSumScheme) + " a cohort has " + fault->reason +
        "; change its size, privacy.lost, privacy.colluding or privacy.least_cohort");
  const std::int64_t first = options.integer("server.start_clients");
  if (first > 0 && first < settings.least_cohort)
    refuse_with_secure_sum(
        options, "server.start_clients",
        "a round needs " + setting_with_value(options, "privacy.least_cohort") + " clients",
        "give at least that");
}

}  // namespace

std::optional<Fault> fault_of_secure_cohorts(const Options& options, const TreePlan* tree) {
  const auto settings = secure_sum::settings_of(options);
  if (!settings) return std::nullopt;
  for (const std::int64_t size : secure_sum_cohort_sizes(options, tree)) {
    if (auto fault = fault_of_cohort_size(*settings, size)) return fault;
  }
  return std::nullopt;
}

void check_secure_sum(const Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree,
                      RunsIn place) {
  const auto settings = secure_sum::settings_of(options);
  if (!settings) return;
  check_round_phase(options, kSumScheme);
  check_methods_for_secure_sum(options, algorithm);
  check_secure_sum_keys(options, *settings, place);
  check_secure_sum_cohorts(options, *settings, tree);
}

}  // namespace gossamer
