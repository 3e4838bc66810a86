#include "engine/site/policy.h"

#include <algorithm>
#include <cmath>

#include "comms/security/curve_keys.h"
#include "core/cohort/cohort_size.h"
#include "core/metrics/spent_epsilons.h"
#include "core/settings/ini.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "core/text/text.h"
#include "engine/fleet/security.h"
#include "server/phases/evaluation.h"

namespace gossamer {
namespace {

std::shared_ptr<const OptionSchema> policy_schema() {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(
      text_option("servers", "", "the permitted servers: addresses, public keys, or files with them"));
  schema->add(text_option("columns", "age, sex, outcome", "the columns that a run may read, with its label"));
  schema->add(text_option("questions", "count, mean", "the names of the questions that this site answers"));
  schema->add(integer_option("least_cohort", 3, "the fewest sites per round").at_least(1).at_most(1e6));
  schema->add(flag_option("secure_sums", true, "only runs with secure aggregation"));
  schema->add(real_option("epsilon", 8, "the limit over all runs in the record").above(0));
  schema->add(real_option("delta", 1e-5, "of that limit").above(0).at_most(0.1));
  schema->add(text_option("protects", "example", "its unit: example, or client for the site as a whole")
                  .one_of({"example", "client"}));
  return schema;
}

std::vector<std::string> split_name_list(const std::string& text) {
  std::vector<std::string> names = split(text);
  for (std::string& name : names)
    name.erase(name.find_last_not_of(" \t") + 1).erase(0, name.find_first_not_of(" \t"));
  std::erase(names, "");
  return names;
}

void check_budget(const SitePolicy& policy, const Options& run, const std::string& id,
                  const PrivacySpending& spent) {
  const RecordLine noise = site_noise_record(run);
  if (text_field(noise, "protects") != policy.protects)
    throw PolicyRefusal("epsilon",
                        "it needs noise that is added here, with privacy.placement = " + policy.protects);
  if (std::isinf(spent.epsilon(policy.delta, noise, 1)))
    throw PolicyRefusal("epsilon",
                        "the record has updates without such noise, so no limit holds for its data");
  const double total = spent.epsilon(policy.delta, noise, spent.updates_to_come(run, id));
  if (total > policy.epsilon)
    throw PolicyRefusal("epsilon",
                        "it would raise epsilon from " + in_hundredths(spent.epsilon(policy.delta)) + " to " +
                            in_hundredths(total) + ", above " + shortest(policy.epsilon.value_or(0)));
}

}  // namespace

std::vector<std::string> parse_column_names(const std::string& list) {
  std::vector<std::string> names = split_name_list(list);
  for (std::string& name : names) name = name.substr(0, name.find('='));
  return names;
}

std::vector<std::string> configured_columns(const Options& run) {
  return parse_column_names(run.text("data.columns") + ',' + run.text("data.label"));
}

SitePolicy SitePolicy::of(const Options& site) {
  const std::string& file = site.text("site.policy");
  if (file.empty()) return {};
  Options rules(policy_schema());
  for (IniEntry& entry : read_ini(file)) {
    if (entry.key.starts_with("policy.")) entry.key.erase(0, entry.key.find('.') + 1);
    try {
      if (rules.schema().find(entry.key) == nullptr)
        throw ConfigError(entry.key + ": unknown rule; expected " +
                          joined({kPolicyRules.begin(), kPolicyRules.end()}) + ", delta or protects");
      rules.set(entry.key, entry.value);
    } catch (const ConfigError& error) {
      throw ConfigError(file + ':' + std::to_string(entry.line) + ": " + error.what());
    }
  }
  const auto list = [&](const char* rule) {
    return rules.given(rule) ? std::optional(split_name_list(rules.text(rule))) : std::nullopt;
  };
  if (rules.given("epsilon") && site.text("site.record").empty())
    throw ConfigError(file + ": its epsilon needs site.record, which has what is spent");
  if (!rules.given("epsilon") && (rules.given("delta") || rules.given("protects")))
    throw ConfigError(file + ": delta and protects belong to a limit; give epsilon too");
  return {.servers = list("servers"),
          .columns = list("columns"),
          .questions = list("questions"),
          .least_cohort = rules.given("least_cohort") ? rules.integer("least_cohort") : 0,
          .secure_sums = rules.given("secure_sums") && rules.flag("secure_sums"),
          .epsilon = rules.given("epsilon") ? std::optional(rules.real("epsilon")) : std::nullopt,
          .delta = rules.real("delta"),
          .protects = rules.text("protects")};
}

std::string SitePolicy::initial_file_text(const Options& site) {
  Options rules(policy_schema());
  rules.set_default("servers", public_key_of_server(site), "by security.server_key");
  const bool has_record = !site.given("site.record") || site.changed("site.record");
  if (site.changed("privacy.target_epsilon") && (has_example_noise(site) || has_client_noise(site)) &&
      has_record) {
    rules.set("epsilon", site.raw("privacy.target_epsilon"));
    rules.set("delta", site.raw("privacy.delta"));
    rules.set("protects", site.text("privacy.placement"));
  }
  std::string text =
      "# This site's rules. Remove the # before a rule to apply it; all others allow everything.\n";
  for (const OptionSpec& rule : rules.schema().specs()) {
    const std::string line = rule.key + " = " + ini_value(rules.raw(rule.key)) + ' ';
    text += '\n' + padded((rules.given(rule.key) ? "" : "# ") + line, 32) + "# " + rule.help;
  }
  return text + '\n';
}

void SitePolicy::check_server(const Options& site) const {
  if (!servers) return;
  const std::string& address = site.text("server.connect");
  const std::string key = site.text("security.server_key").empty() ? "" : public_key_of_server(site);
  const std::filesystem::path folder = std::filesystem::path(site.text("site.policy")).parent_path();
  const auto names_it = [&](const std::string& entry) {
    return entry == address || entry == key ||
           (entry.ends_with(".pub") && read_public_key(folder / entry) == key);
  };
  if (std::ranges::none_of(*servers, names_it))
    throw PolicyRefusal("servers", "it lists neither " + address + " nor that server's key");
}

void SitePolicy::check_columns(const UsedColumns& used) const {
  if (!columns) return;
  if (!used) throw PolicyRefusal("columns", "the run reads no table with names of columns");
  for (const std::string& column : *used) {
    if (!std::ranges::contains(*columns, column)) throw PolicyRefusal("columns", "the run reads " + column);
  }
}

void SitePolicy::check_run(const Options& run, const std::string& id, const UsedColumns& used,
                           const PrivacySpending& spent) const {
  check_columns(used);
  if (questions && questions->empty() && strategy_has(run, "questions"))
    throw PolicyRefusal("questions", "it allows none");
  if (cohort_size(run) < least_cohort)
    throw PolicyRefusal("least_cohort", "a round has " + std::to_string(cohort_size(run)) + " sites");
  if (evaluating_clients(run) < least_cohort)
    throw PolicyRefusal("least_cohort", "an evaluation asks only " + std::to_string(evaluating_clients(run)));
  // Secure aggregation enforces least_cohort through its own setting, which Site::admit() sets.
  if (least_cohort > 1 && !has_secure_aggregation(run) &&
      (run.integer("cohort.min_size") < least_cohort || run.text("sync.mode") != "bsp" ||
       strategy_plans_rounds(run)))
    throw PolicyRefusal(
        "least_cohort",
        "it needs secure aggregation, or sync.mode = bsp with cohort.min_size = " +
            std::to_string(least_cohort) +
            " and without a strategy's plan; cohort.wait_for = each then keeps the wait for each site");
  if (secure_sums && !has_secure_aggregation(run))
    throw PolicyRefusal("secure_sums", "the server reads each update");
  if (epsilon) check_budget(*this, run, id, spent);
}

}  // namespace gossamer
