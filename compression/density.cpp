#include "compression/density.h"

#include <algorithm>
#include <cmath>

#include "core/settings/gradient_exchange.h"
#include "core/text/text.h"

namespace gossamer {

std::optional<std::string> open_density(const Options& options, const std::string& method) {
  const auto sparsifiers = {"top_k", "dgc", "adacomp", "random_k", "random_mask", "wangni", "esgd"};
  std::string key = "compression." + method + ".density";
  if (!std::ranges::contains(sparsifiers, method) || options.given(key)) return std::nullopt;
  return key;
}

bool fit_density(Options& options, const std::string& method, double messages) {
  constexpr double kMostDensity = 0.25, kLeastDensityOfSigns = 0.01;
  // Gradients tolerate less delay than updates, and gossip needs its messages for mixing too.
  const double turns = is_sync_sgd(options) ? 30 : is_gossip_run(options) ? 10 : 5;
  const bool keeps_places = method == "esgd";  // for about ten messages, and it forgets the values that wait
  const double needed = (keeps_places ? 10 : 1) * turns / std::max(messages, 1.0);
  const double fitted = std::min(std::round(needed * 1e4) / 1e4, (keeps_places ? 2 : 1) * kMostDensity);
  const auto density = open_density(options, method);
  if (!density || fitted <= options.real(*density)) return false;
  const char* const reason = "the run is too short for the density of the paper";
  options.set_default(*density, shortest(fitted), reason);
  if (method != "dgc") return true;
  options.set_default("compression.dgc.warmup_rounds", "0", reason);
  const char* const values = "compression.dgc.values";
  if (fitted >= kLeastDensityOfSigns && !asks_for_momentum_correction(options) && !options.given(values))
    options.fit(values, "signs", "signs make up for the higher density");
  return true;
}

bool asks_for_momentum_correction(const Options& options) {
  const std::string& choice = options.text("compression.momentum_correction");
  if (!has_update_compressor(options) || is_gossip_run(options)) return false;
  if (choice != "auto") return choice == "on";
  const auto keys = {"compression.momentum_correction", "compression.momentum", "compression.nesterov",
                     "compression.factor_masking", "compression.local_clip"};
  return compresses_with(options, UpdateMethod::dgc) &&
         std::ranges::any_of(keys, [&](const char* key) { return options.given(key); });
}

}  // namespace gossamer
