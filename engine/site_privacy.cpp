#include "engine/site_privacy.h"

#include <algorithm>
#include <cmath>

#include "core/error.h"
#include "core/key_scope.h"

namespace gossamer {
namespace {

bool has_set_privacy(const Options& given) {
  return std::ranges::any_of(given.schema().specs(), [&](const OptionSpec& spec) {
    return spec.key.starts_with("privacy.") && scope_of(spec) == Scope::shared && given.changed(spec.key);
  });
}

}  // namespace

void check_site_privacy(const Options& given, const Options& adopted) {
  const auto needs_consent = [&](const std::string& key, bool applies, const std::string& why) {
    if (!applies || given.raw(key) == adopted.raw(key)) return;
    throw ConfigError(key + " = " + given.raw(key) + " here, " + adopted.raw(key) + " at the server; " + why +
                      ", so a site takes part only if it gives that value too");
  };
  needs_consent("privacy.insecure_seed", true, "the seed takes the noise off again");
  for (const OptionSpec& spec : given.schema().specs())
    needs_consent(spec.key, spec.key.starts_with("attack."), "an attack spoils updates on purpose");
  if (!has_set_privacy(given)) return;
  if (adopted.text("privacy.mechanism") == "none")
    throw ConfigError(
        "privacy.mechanism = none at the server, and this site has set privacy keys; they bind, so agree on "
        "them with its operator");
  const std::string weakens = "that weakens the privacy that is set here";
  needs_consent("privacy.placement", adopted.text("privacy.placement") == "central", weakens);
  needs_consent("privacy.noise_multiplier", adopted.real("privacy.noise_multiplier") == 0, weakens);
  needs_consent("privacy.delta", adopted.real("privacy.delta") > given.real("privacy.delta"), weakens);
  // Texts have no other split, and a resumed run keeps the one that it began with.
  needs_consent("data.split",
                adopted.text("data.split") == "position" && adopted.text("data.dataset") != "shakespeare" &&
                    !given.flag("run.resume"),
                weakens);
}

std::string accepted_guarantee(const Options& options) {
  const std::string start = "accepted privacy: ";
  const std::string& placement = options.text("privacy.placement");
  if (options.text("privacy.mechanism") == "none" || options.real("privacy.noise_multiplier") == 0)
    return start + "none; this client's updates leave it without noise";
  if (options.integer("privacy.insecure_seed") >= 0)
    return start + "none; the noise follows from privacy.insecure_seed";
  const std::string unit = placement == "example" ? "each example, by noise added here"
                           : placement == "client"
                               ? "this client's data as a whole, by noise added here"
                               : "this client's data as a whole, by noise that the server "
                                 "is trusted to add";
  const std::string epsilon = std::isinf(options.real("privacy.target_epsilon"))
                                  ? "epsilon without a limit (no privacy.target_epsilon)"
                                  : "epsilon at most " + options.raw("privacy.target_epsilon");
  return start + epsilon + " at delta " + options.raw("privacy.delta") + " for " + unit + " (" +
         options.text("privacy.mechanism") + ", noise multiplier " + options.raw("privacy.noise_multiplier") +
         ", clip norm " + options.raw("privacy.clip_norm") + ")";
}

}  // namespace gossamer
