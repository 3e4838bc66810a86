#pragma once

#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

// The constants of one device's energy, named and in the units of the keys of [energy].
struct EnergyProfile {
  double capacitance = 0, cycles_per_sample = 0, ghz = 0;
  double up_mw_per_mbps = 0, down_mw_per_mbps = 0, radio_mw = 0, tail_mw = 0, tail_s = 0;
  double idle_mw = 0;
  double budget_j = 0;  // 0: no limit

  double joules_per_sample() const noexcept;
  // While the radio transfers at this rate.
  double watts(double mbps, bool up) const noexcept;
};

inline constexpr double kLargestEnergyConstant = 1e15;  // their products stay finite

EnergyProfile energy_profile(const Options& options);

// The constant of that name, with or without "energy." before it; null if there is none.
using EnergyConstant = double EnergyProfile::*;
EnergyConstant energy_constant(std::string_view name);
std::string energy_constant_names();

// [energy].
void add_energy_options(OptionSchema& schema);

}  // namespace gossamer
