#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "core/metrics.h"
#include "core/metrics/named_metrics.h"
#include "core/options.h"
#include "core/update.h"

namespace gossamer {

enum class Reduction : std::uint8_t { mean, sum, min, max };

// Returns whether one of the name's words, such as "dice" in "val_Dice", is in the blank-separated list.
bool has_word_of(std::string_view name, std::string_view list);

// How the clients' values of a named metric become the round's (run.reduce). A metric that is no mean has the
// weight 1, at a client and in every total, so MetricSum::mean() is always its value.
class MetricReductions {
 public:
  MetricReductions() = default;
  // Throws ConfigError if run.reduce is invalid.
  explicit MetricReductions(const Options& options);

  // If not given: max for an epsilon, since the mean of guarantees is no guarantee, and otherwise the mean.
  Reduction of(const std::string& name) const;
  // Returns whether a secure sum can compute it.
  bool is_summable(const std::string& name) const;
  const std::map<std::string, Reduction>& given() const noexcept { return given_; }

  // Like add_named_metrics().
  void add(NamedMetrics& total, const NamedMetrics& more) const;
  // Adds an update's metrics to `named` and `site_named`. An aggregator's has the values of its sites.
  // A loop's site gets an entry even without metrics, with its loss if the run has at most 100 sites.
  void count(const UpdateInfo& info, bool is_of_aggregator, RoundMetrics& round) const;

 private:
  std::map<std::string, Reduction> given_;
  bool is_of_loop_ = false, keeps_losses_ = false;  // the losses of many sites would swell the records
};

// Replaces the site's earlier values of the same names. Keeps only the names of `total`.
void keep_site_metrics(SiteMetrics& sites, ClientId site, const NamedMetrics& own, const NamedMetrics& total);
// Appends to an aggregator's named metrics the values of as many sites as the notes have room for.
void append_site_metrics(Notes& notes, const SiteMetrics& sites);

}  // namespace gossamer
