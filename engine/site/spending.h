#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "core/options.h"
#include "engine/site/record.h"
#include "privacy/accountants/accountant.h"

namespace gossamer {

// Returns the noise that a site itself adds to each update of this run, as JSON for its record; else null.
RecordLine site_noise_record(const Options& options);

// Accounts the epsilon of all updates in a record, or in ledgers. Uses Renyi differential privacy, which lets
// a server choose each run's noise from earlier results, or the tighter pld accountant while the noise stays
// the same.
class PrivacySpending {
 public:
  // Accounts one line of the record. Call it with each line, in order.
  void add_record_line(const RecordLine& line);
  void add_updates(const std::string& run, const RecordLine& noise, std::uint64_t count);

  // Returns the epsilon after `more` further updates with `noise`. It is infinite if any update has no noise,
  // or protects another unit.
  double epsilon(double delta, const RecordLine& noise = {}, std::uint64_t more = 0) const;
  // Returns the updates that the run with these options and this id still needs.
  std::uint64_t updates_to_come(const Options& run, const std::string& id) const;

 private:
  struct Cost {
    std::string unit;                     // the protected unit; empty: no noise
    std::vector<double> divergences;      // one per order of renyi_orders()
    std::optional<PrivacyEvent> alike{};  // all steps as one event, if they have equal noise and use pld
  };
  const Cost& cost_of(const RecordLine& noise) const;
  static void add(std::optional<Cost>& total, const Cost& cost, std::uint64_t times);
  double tight_epsilon(const PrivacyEvent& event, double delta) const;

  RecordLine noise_;  // the noise of the run that was joined last
  std::optional<Cost> total_;
  std::map<std::string, std::uint64_t> updates_;
  mutable std::optional<std::pair<RecordLine, Cost>> known_;
  mutable std::map<std::tuple<NoiseKind, double, double, std::uint64_t, double>, double> tight_;
};

}  // namespace gossamer
