#include "engine/site/site_privacy.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string_view>

#include "core/error.h"
#include "core/settings/key_scope.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/settings/split_learning.h"

namespace gossamer {
namespace {

constexpr auto kKeysOfSums = std::to_array<std::string_view>(
    {"privacy.secure_aggregation", "privacy.colluding", "privacy.least_colluding", "privacy.lost",
     "privacy.signed", "privacy.sum_bits", "privacy.least_cohort", "security.roster", "security.signing_key",
     "security.second_server_key"});

bool has_own_noise_settings(const Options& given) {
  return std::ranges::any_of(given.schema().specs(), [&](const OptionSpec& spec) {
    return spec.key.starts_with("privacy.") && scope_of(spec) == Scope::shared && given.changed(spec.key) &&
           !std::ranges::contains(kKeysOfSums, spec.key);
  });
}

// Returns the first setting of secure aggregation that the site has set; empty if none. A number given at its
// default counts too, except in a run's config.ini, which gives every setting.
std::string first_own_secure_sum_setting(const Options& given) {
  const bool names_scheme = given.given("privacy.secure_aggregation");
  const auto found = std::ranges::find_if(kKeysOfSums, [&](std::string_view key) {
    const OptionKind kind = given.schema().find(key)->kind;
    const bool is_number = kind == OptionKind::integer || kind == OptionKind::real;
    return given.changed(key) || (is_number && given.given(key) && !names_scheme);
  });
  return found == kKeysOfSums.end() ? std::string() : std::string(*found);
}

std::string accepted_noise_text(const Options& options) {
  if (!is_private_run(options) || options.real("privacy.noise_multiplier") == 0)
    return std::string("none; this client's ") + (is_split_learning(options) ? "activations and " : "") +
           "updates leave it without noise";
  if (options.integer("privacy.insecure_seed") >= 0)
    return "none; the noise follows from privacy.insecure_seed";
  const std::string unit = is_split_learning(options)   ? "each example's features, and not its label"
                           : has_example_noise(options) ? "each example, by noise added here"
                           : has_client_noise(options)  ? "this client's data as a whole, by noise added here"
                           : has_distributed_noise(options)
                               ? "this client's data as a whole, by noise that the "
                                 "cohort adds together"
                               : "this client's data as a whole, by noise that the "
                                 "server is trusted to add";
  const std::string epsilon = !std::isinf(options.real("privacy.target_epsilon"))
                                  ? "epsilon at most " + options.raw("privacy.target_epsilon")
                              : options.changed(kUpdatesLeftKey)
                                  ? "epsilon within this site's budget"
                                  : "epsilon without a limit (no privacy.target_epsilon)";
  return epsilon + " at delta " + options.raw("privacy.delta") + " for " + unit + " (" +
         options.text("privacy.mechanism") + ", noise multiplier " + options.raw("privacy.noise_multiplier") +
         ", clip norm " + options.raw("privacy.clip_norm") + ")" +
         (is_not_covered(options, "loop_clips")
              ? ", provided that the loop clips, and uses its data only for the noisy sums"
              : "");
}

std::string accepted_secure_sum_text(const Options& options) {
  const std::string sums = "secure aggregation of at least " + options.raw("privacy.least_cohort") +
                           " clients (" + options.text("privacy.secure_aggregation") + "), ";
  if (options.text("security.roster").empty())
    return sums + "against a curious server only, since security.roster is not set";
  const bool has_record = uses_bonawitz(options) || has_distributed_noise(options);
  return sums +
         (has_record && options.text("client.state_dir").empty()
              ? "against a lying server until this process restarts, since it has no folder for states"
              : "against a lying server too") +
         ", provided that each site has made its own signing key";
}

}  // namespace

void check_site_privacy(const Options& given, const Options& adopted) {
  const auto needs_consent = [&](const std::string& key, bool applies, const std::string& why) {
    if (!applies || given.raw(key) == adopted.raw(key)) return;
    throw ConfigError(key + " = " + given.raw(key) + " here, " + adopted.raw(key) + " at the server; " + why +
                      ", so a site takes part only if it gives that value too");
  };
  needs_consent("privacy.insecure_seed", true, "the seed allows the noise to be removed");
  for (const OptionSpec& spec : given.schema().specs())
    needs_consent(spec.key, spec.key.starts_with("attack."), "an attack spoils updates on purpose");
  const std::string weakens = "that weakens the privacy that is set here";
  const std::string own_key = first_own_secure_sum_setting(given);
  if (!own_key.empty() && !has_secure_aggregation(adopted))
    throw ConfigError("privacy.secure_aggregation = none at the server, and this site has set " + own_key +
                      "; the site enforces that, so agree on it with the server's operator");
  const bool is_distributed = has_distributed_noise(adopted);
  if (!own_key.empty() || (is_distributed && has_own_noise_settings(given))) {
    needs_consent("privacy.colluding", adopted.real("privacy.colluding") < given.real("privacy.colluding"),
                  weakens);
    needs_consent("privacy.lost", adopted.real("privacy.lost") > given.real("privacy.lost"), weakens);
  }
  if (!has_own_noise_settings(given)) return;
  if (!is_private_run(adopted))
    throw ConfigError(
        "privacy.mechanism = none at the server, and this site has privacy settings; it enforces them, so "
        "agree on them with the server's operator");
  needs_consent("privacy.placement", is_distributed || has_central_noise(adopted), weakens);
  needs_consent("privacy.noise_multiplier", adopted.real("privacy.noise_multiplier") == 0, weakens);
  needs_consent("privacy.delta", adopted.real("privacy.delta") > given.real("privacy.delta"), weakens);
  needs_consent("split.cut", is_split_learning(adopted), "labels would leave this site without noise");
  if (is_split_learning(adopted)) return;  // its privacy analysis needs data.split = position
  // A split by position needs the site's consent, except for Shakespeare, which has no other split.
  needs_consent("data.split",
                adopted.text("data.split") == "position" && adopted.text("data.dataset") != "shakespeare",
                weakens);
}

std::string accepted_guarantee(const Options& options) {
  const std::string start = "accepted privacy: ";
  if (!has_secure_aggregation(options)) return start + accepted_noise_text(options);
  const bool is_private = is_private_run(options);
  return start + accepted_secure_sum_text(options) +
         (is_private ? "; noise: " + accepted_noise_text(options) : "; no noise");
}

}  // namespace gossamer
