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

// The noise that a site adds by itself to each update of this run, as a record has it; null if there is none.
RecordLine own_noise(const Options& options);

// The epsilon of all updates in a record, by Renyi differential privacy, which allows a server to choose
// each run's noise from earlier results. While the noise stays the same, the runs' tighter accountant counts.
class Spending {
 public:
  // Each line of the record, in order.
  void follow(const RecordLine& line);

  // With `more` further updates of this noise. Infinite if any update has no noise, or protects another unit.
  double epsilon(double delta, const RecordLine& noise = {}, std::uint64_t more = 0) const;
  std::uint64_t updates_in(const std::string& run) const;

 private:
  struct Cost {
    std::string unit;                     // empty: no noise
    std::vector<double> divergences;      // by renyi_orders()
    std::optional<PrivacyEvent> alike{};  // all steps, if each has the same noise and the accountant pld
  };
  const Cost& cost_of(const RecordLine& noise) const;
  static void add(std::optional<Cost>& total, const Cost& cost, std::uint64_t times);
  double tight_epsilon(const PrivacyEvent& event, double delta) const;

  RecordLine noise_;  // of the run that was joined last
  std::optional<Cost> total_;
  std::map<std::string, std::uint64_t> updates_;
  mutable std::optional<std::pair<RecordLine, Cost>> known_;
  mutable std::map<std::tuple<NoiseKind, double, double, std::uint64_t, double>, double> tight_;
};

}  // namespace gossamer
