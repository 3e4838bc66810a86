#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/error.h"
#include "core/options.h"
#include "engine/site/spending.h"

// The rules of a site's policy, which limits the runs that the site joins (docs/sites.md).
namespace gossamer {

inline constexpr auto kPolicyRules = std::to_array<std::string_view>(
    {"servers", "columns", "questions", "least_cohort", "secure_sums", "epsilon"});

// Thrown if the site's policy refuses a run. The server may be told the rule, but not the reason.
class PolicyRefusal : public ConfigError {
 public:
  PolicyRefusal(std::string rule, const std::string& reason)
      : ConfigError("this site's policy refuses the run by its rule " + rule + ": " + reason),
        rule_(std::move(rule)) {}
  const std::string& rule() const noexcept { return rule_; }

 private:
  std::string rule_;
};

// The names of the columns that a run reads. Not set if its data has no such names.
using UsedColumns = std::optional<std::vector<std::string>>;

// Returns the column names in a value of data.columns.
std::vector<std::string> parse_column_names(const std::string& list);
// Returns the columns in data.columns and data.label, for a user's loop that reads its data itself.
std::vector<std::string> configured_columns(const Options& run);

// The rules of a site's policy file. A rule that is not set allows everything.
struct SitePolicy {
  // Reads the file site.policy, if that is set. Throws ConfigError.
  static SitePolicy of(const Options& site);
  // Returns the policy file of a new site. All rules are commented out, except its privacy.target_epsilon.
  static std::string initial_file_text(const Options& site);

  // These throw PolicyRefusal. `run` must be resolved. `id` is its id in the record that `spent` has read.
  void check_server(const Options& site) const;
  void check_columns(const UsedColumns& used) const;
  void check_run(const Options& run, const std::string& id, const UsedColumns& used,
                 const PrivacySpending& spent) const;

  std::optional<std::vector<std::string>> servers, columns, questions;
  std::int64_t least_cohort = 0;
  bool secure_sums = false;
  std::optional<double> epsilon;
  double delta = 0;
  std::string protects;
};

}  // namespace gossamer
