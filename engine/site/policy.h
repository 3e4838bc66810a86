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

// The runs in which a site takes part (docs/sites.md).
namespace gossamer {

inline constexpr auto kPolicyRules = std::to_array<std::string_view>(
    {"servers", "columns", "questions", "least_cohort", "secure_sums", "epsilon"});

// The server may be told the rule, but not the reason.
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

// The names in a value of data.columns.
std::vector<std::string> columns_in(const std::string& list);
// Those that a run asks of a loop, which reads its data itself.
std::vector<std::string> columns_named_in(const Options& run);

// A rule that is not set allows everything.
struct SitePolicy {
  // Of site.policy, if that is set. Throws ConfigError.
  static SitePolicy of(const Options& site);
  // The file of a new site. Each rule is a comment, but for the site's privacy.target_epsilon.
  static std::string first_text(const Options& site);

  // These throw PolicyRefusal. `run` is resolved, and `id` names it in the record that `spent` has followed.
  void check_server(const Options& site) const;
  void check_columns(const UsedColumns& used) const;
  void check_run(const Options& run, const std::string& id, const UsedColumns& used,
                 const Spending& spent) const;

  std::optional<std::vector<std::string>> servers, columns, questions;
  std::int64_t least_cohort = 0;
  bool secure_sums = false;
  std::optional<double> epsilon;
  double delta = 0;
  std::string protects;
};

}  // namespace gossamer
