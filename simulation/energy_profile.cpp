// Computing: Tran, Bao, Zomaya, Nguyen, Hong: "Federated learning over wireless networks: optimization model
// design and analysis", INFOCOM 2019. Radio: Huang, Qian, Gerber, Mao, Sen, Spatscheck: "A close examination
// of performance and power characteristics of 4G LTE networks", MobiSys 2012.
#include "simulation/energy_profile.h"

#include <array>
#include <utility>
#include <vector>

#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::string_view kEnergySection = "energy.";

struct EnergyKey {
  const char* name;
  EnergyConstant constant;
  double wifi, lte;  // the default, by energy.radio
  const char* help;
};

constexpr std::array<EnergyKey, 10> kEnergyKeys{{
    {"capacitance", &EnergyProfile::capacitance, 1e-28, 1e-28,
     "effective capacitance: a CPU cycle takes this times the square of the frequency, in joules"},
    {"cycles_per_sample", &EnergyProfile::cycles_per_sample, 1.2e6, 1.2e6,
     "cycles of training on one example; the default suits the default mlp"},
    {"ghz", &EnergyProfile::ghz, 2, 2, "CPU frequency, GHz"},
    {"up_mw_per_mbps", &EnergyProfile::up_mw_per_mbps, 283.17, 438.39, "power of an upload, mW per Mbit/s"},
    {"down_mw_per_mbps", &EnergyProfile::down_mw_per_mbps, 137.01, 51.97,
     "power of a download, mW per Mbit/s"},
    {"radio_mw", &EnergyProfile::radio_mw, 132.86, 1288.04, "further power of any transfer, mW"},
    {"tail_mw", &EnergyProfile::tail_mw, 119, 1060, "power of the radio after a transfer, mW"},
    {"tail_s", &EnergyProfile::tail_s, 0.238, 11.576,
     "seconds for which the radio stays on after a transfer"},
    {"idle_mw", &EnergyProfile::idle_mw, 30, 30, "power of a device that waits inside a round, mW"},
    {"budget_j", &EnergyProfile::budget_j, 0, 0,
     "joules after which a device takes no further work; 0: no limit"},
}};

}  // namespace

double EnergyProfile::joules_per_sample() const noexcept {
  const double hertz = ghz * 1e9;
  return capacitance * cycles_per_sample * hertz * hertz;
}

double EnergyProfile::watts(double mbps, bool up) const noexcept {
  return ((up ? up_mw_per_mbps : down_mw_per_mbps) * mbps + radio_mw) / 1000;
}

EnergyProfile energy_profile(const Options& options) {
  const bool is_lte = options.text("energy.radio") == "lte";
  EnergyProfile profile;
  for (const EnergyKey& key : kEnergyKeys) {
    const double given = options.real(std::string(kEnergySection) + key.name);
    profile.*key.constant = given >= 0 ? given : is_lte ? key.lte : key.wifi;
  }
  return profile;
}

EnergyConstant energy_constant(std::string_view name) {
  if (name.starts_with(kEnergySection)) name.remove_prefix(kEnergySection.size());
  for (const EnergyKey& key : kEnergyKeys) {
    if (name == key.name) return key.constant;
  }
  return nullptr;
}

std::string energy_constant_names() {
  std::vector<std::string> names;
  names.reserve(kEnergyKeys.size());
  for (const EnergyKey& key : kEnergyKeys) names.emplace_back(key.name);
  return joined(names);
}

void add_energy_options(OptionSchema& schema) {
  schema.add(flag_option("energy.modelled", false,
                         "`gossamer simulate`: records the joules that clients would spend on computing, "
                         "radio and waiting")
                 .newer()
                 .in(Mode::federated));
  const auto add = [&](OptionSpec spec) {
    spec.choosers = {"energy.modelled"};
    spec.method = "true";
    schema.add(std::move(spec).newer());
  };
  add(text_option("energy.radio", "wifi", "chooses the constants of the radio, measured on phones of 2012")
          .one_of({"wifi", "lte"}));
  for (const EnergyKey& key : kEnergyKeys) {
    const bool by_radio = key.wifi != key.lte;
    const std::string defaults =
        "; -1: " + shortest(key.wifi) + " with wifi, " + shortest(key.lte) + " with lte";
    add(real_option(std::string(kEnergySection) + key.name, by_radio ? -1 : key.wifi,
                    key.help + (by_radio ? defaults : std::string()))
            .at_least(by_radio ? -1 : 0)
            .at_most(kLargestEnergyConstant));
  }
}

}  // namespace gossamer
