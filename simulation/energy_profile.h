#pragma once

#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

// The constants of one device's energy model, with the names and units of the [energy] settings.
struct EnergyProfile {
  double capacitance = 0, cycles_per_sample = 0, ghz = 0;
  double up_mw_per_mbps = 0, down_mw_per_mbps = 0, radio_mw = 0, tail_mw = 0, tail_s = 0;
  double idle_mw = 0;
  double budget_j = 0;  // 0: no limit

  double joules_per_sample() const noexcept;
  // Returns the radio's power while it transfers at this rate.
  double watts(double mbps, bool up) const noexcept;
};

inline constexpr double kLargestEnergyConstant = 1e15;  // keeps products of constants finite

EnergyProfile energy_profile(const Options& options);

using EnergyConstant = double EnergyProfile::*;
// Returns the field of that name, with or without the prefix "energy."; null if unknown.
EnergyConstant energy_constant(std::string_view name);
std::string energy_constant_names();

// Declares the [energy] settings.
void add_energy_options(OptionSchema& schema);

}  // namespace gossamer
