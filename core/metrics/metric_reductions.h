#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "core/metrics/metrics.h"
#include "core/metrics/named_metrics.h"
#include "core/options.h"
#include "core/update.h"

namespace gossamer {

enum class Reduction : std::uint8_t { mean, sum, min, max };

// Returns whether one of the name's words, such as "dice" in "val_Dice", is in the blank-separated list.
bool has_listed_word(std::string_view name, std::string_view list);

// Combines the clients' values of a named metric into the round's value (run.reduce). A metric that is not
// averaged has weight 1, at a client and in every total, so MetricSum::mean() is always its value.
class MetricReductions {
 public:
  MetricReductions() = default;
  // Throws ConfigError if run.reduce is invalid.
  explicit MetricReductions(const Options& options);

  // Returns a metric's reduction: by default the mean, but max for an epsilon (a mean guarantees nothing).
  Reduction of(const std::string& name) const;
  // Returns whether a secure sum can compute the metric's reduction.
  bool is_summable(const std::string& name) const;
  const std::map<std::string, Reduction>& given() const noexcept { return given_; }

  // Adds `more` to `total` like add_named_metrics(), with each metric's own reduction.
  void add(NamedMetrics& total, const NamedMetrics& more) const;
  // Adds an update's metrics to `round.named` and `round.site_named`. An aggregator's update has its sites'
  // values. A loop's site gets an entry even without metrics, with its loss if the run has at most 100 sites.
  void count(const UpdateInfo& info, bool is_of_aggregator, RoundMetrics& round) const;

 private:
  std::map<std::string, Reduction> given_;
  // Whether a user's loop trains, and whether each site's loss is recorded (only for up to 100 sites).
  bool is_of_loop_ = false, keeps_losses_ = false;
};

// Stores a site's metrics `own` in `sites`, over its earlier values of those names. Keeps only names in
// `total`.
void keep_site_metrics(SiteMetrics& sites, ClientId site, const NamedMetrics& own, const NamedMetrics& total);
// Appends to an aggregator's named metrics the values of as many sites as the notes have room for.
void append_site_metrics(Notes& notes, const SiteMetrics& sites);

}  // namespace gossamer
