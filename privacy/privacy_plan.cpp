#include "privacy/privacy_plan.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <limits>
#include <stdexcept>

#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "privacy/accountants/search.h"
#include "privacy/adaptive_clip.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "privacy/noise_shares.h"

namespace gossamer {
namespace {

constexpr std::array kKeys{"privacy.placement",   "privacy.clipping",         "privacy.clip_norm",
                           "privacy.delta",       "privacy.noise_multiplier", "privacy.target_epsilon",
                           "privacy.accountant",  "privacy.sampling_rate",    "privacy.insecure_seed",
                           "privacy.lot_size",    "privacy.setup_noise",      "privacy.weight_cap",
                           "privacy.total_weight"};

constexpr double kChosen = -1;  // of the noise multiplier: for the target

[[noreturn]] void refuse(const std::string& what) { throw ConfigError(what); }

Placement placement_of(const Options& options) {
  if (options.text("privacy.mechanism") == "none") return Placement::none;
  const std::string& name = options.text("privacy.placement");
  return name == "example"                ? Placement::example
         : name == "client"               ? Placement::client
         : name == "central"              ? Placement::central
         : has_distributed_noise(options) ? Placement::distributed
                                          : Placement::none;
}

NoiseKind noise_of(const Options& options) {
  const std::string& name = options.text("privacy.mechanism");
  return name == "laplace" ? NoiseKind::laplace : name == "selective" ? NoiseKind::pure : NoiseKind::gaussian;
}

bool has_noise(const Options& options) { return options.real("privacy.noise_multiplier") >= 0; }

void check_missing(const Options& options) {
  const std::string chosen = "privacy.mechanism = " + options.text("privacy.mechanism");
  if (options.text("privacy.placement") == "none")
    refuse("privacy.placement is missing: " + chosen +
           " needs to know who is trusted; expected example, client, central or distributed, "
           "of which only example learns with few clients (docs/privacy_guarantees.md)");
  if (options.real("privacy.clip_norm") == 0)
    refuse(
        (options.given("privacy.clip_norm") ? "privacy.clip_norm = 0: " : "privacy.clip_norm is missing: ") +
        chosen + " protects contributions of at most that norm; expected a number above 0");
  const double noise = options.real("privacy.noise_multiplier");
  if (noise != kChosen && noise != 0 && noise < kLeastNoiseMultiplier)
    refuse("privacy.noise_multiplier = " + options.raw("privacy.noise_multiplier") + ": expected at least " +
           shortest(kLeastNoiseMultiplier) + ", or 0 for a run without a guarantee");
  if (!has_noise(options) && std::isinf(options.real("privacy.target_epsilon")))
    refuse("privacy.noise_multiplier is missing: give it, or privacy.target_epsilon in its place");
}

// What the noise is for.
void check_noise(const Options& options) {
  const Placement placement = placement_of(options);
  const NoiseKind noise = noise_of(options);
  const std::string chosen = "privacy.mechanism = " + options.text("privacy.mechanism");
  if (noise == NoiseKind::laplace && placement == Placement::example)
    refuse(chosen +
           ": with privacy.placement = example gradients are clipped in the L2 norm, and this noise is for "
           "the L1 norm; use privacy.mechanism = gaussian");
  if (noise == NoiseKind::pure && placement != Placement::client)
    refuse(chosen +
           ": a client chooses which values of its update leave, so only with privacy.placement = client; "
           "here privacy.placement = " +
           options.text("privacy.placement") + "; use privacy.mechanism = gaussian");
  if (noise != NoiseKind::gaussian && options.text("privacy.clipping") != "flat")
    refuse("privacy.clipping = " + options.text("privacy.clipping") + ": for " + chosen + " " +
           (noise == NoiseKind::laplace ? "the L1 norm is clipped as a whole" : "each value is clipped") +
           "; use privacy.clipping = flat");
}

void check_clipping(const Options& options) {
  const Placement placement = placement_of(options);
  if (options.text("privacy.clipping") == "adaptive" && placement != Placement::central)
    refuse(
        "privacy.clipping = adaptive: the server learns the norm from what all clients say of theirs, so "
        "only "
        "with privacy.placement = central; here privacy.placement = " +
        options.text("privacy.placement") + "; use privacy.clipping = flat");
  if (options.text("privacy.clipping") == "adaptive" && std::isinf(options.real("privacy.clip_norm")))
    refuse("privacy.clip_norm = inf: privacy.clipping = adaptive begins with it; expected a finite number");
  if (std::isinf(options.real("privacy.clip_norm")) && options.real("privacy.noise_multiplier") != 0)
    refuse(
        "privacy.clip_norm = inf: no noise hides a contribution without a bound; only with "
        "privacy.noise_multiplier = 0, to compare with a run without privacy");
}

void check_placement(const Options& options) {
  const Placement placement = placement_of(options);
  for (const char* key : {"privacy.lot_size", "privacy.setup_noise"}) {
    if (placement != Placement::example && options.real(key) > 0)
      refuse(std::string(key) + " = " + options.raw(key) +
             ": only used with privacy.placement = example; here privacy.placement = " +
             options.text("privacy.placement"));
  }
  if (options.real("privacy.setup_noise") > 0 && options.integer("data.clients") != 1)
    refuse("privacy.setup_noise = " + options.raw("privacy.setup_noise") +
           ": of a release made where all examples are, so only with data.clients = 1; here data.clients = " +
           options.raw("data.clients"));
  if (placement != Placement::example && options.real("privacy.sampling_rate") > 0)
    refuse("privacy.sampling_rate = " + options.raw("privacy.sampling_rate") +
           ": of the examples of a lot, so only used with privacy.placement = example; with placement = "
           "central cohort.fraction is a rate where cohort.sampler = poisson");
  for (const char* key : {"privacy.weight_cap", "privacy.total_weight"}) {
    if (!has_noisy_sums(placement) && options.real(key) > 0)
      refuse(std::string(key) + " = " + options.raw(key) +
             ": only used with privacy.placement = central or distributed; here privacy.placement = " +
             options.text("privacy.placement"));
  }
  if (has_noisy_sums(placement) && options.text("cohort.sampler") == "poisson" &&
      options.integer("cohort.size") == 0 && options.real("cohort.fraction") == 0)
    refuse(
        "cohort.fraction = 0: with cohort.sampler = poisson nobody would take part; expected a number above "
        "0");
}

// As written in config.ini: six digits, rounded up, so that processes on different machines agree.
std::string six_digits_up(double value) {
  const double unit = std::pow(10.0, std::floor(std::log10(value)) - 5);
  char text[40];
  std::snprintf(text, sizeof text, "%.6g", std::ceil(value / unit) * unit);
  return text;
}

}  // namespace

PrivacyPlan privacy_plan(const Options& options) {
  PrivacyPlan plan;
  plan.placement = placement_of(options);
  if (!plan.is_private()) return plan;
  plan.noise = noise_of(options);
  plan.clip_norm = options.real("privacy.clip_norm");
  if (options.text("privacy.clipping") == "adaptive") {
    plan.adaptive = {options.real("privacy.adaptive.quantile"), options.real("privacy.adaptive.lr"),
                     options.real("privacy.adaptive.bit_noise")};
  }
  plan.noise_multiplier = options.real("privacy.noise_multiplier");
  plan.delta = options.real("privacy.delta");
  if (std::isfinite(options.real("privacy.target_epsilon")))
    plan.target_epsilon = options.real("privacy.target_epsilon");
  if (options.integer("privacy.insecure_seed") >= 0)
    plan.insecure_seed = static_cast<std::uint64_t>(options.integer("privacy.insecure_seed"));
  if (plan.placement == Placement::example) {
    plan.sampling_rate = options.real("privacy.sampling_rate");
    if (plan.sampling_rate == 0) throw std::logic_error("privacy.sampling_rate is not settled");
    plan.nominal_lot = options.real("privacy.lot_size");
    plan.setup_noise = options.real("privacy.setup_noise");
    const std::int64_t steps = options.integer("client.local_steps");
    const double a_pass = std::ceil(1 / plan.sampling_rate - 1e-9);
    plan.steps = static_cast<std::uint64_t>(
        steps > 0 ? static_cast<double>(steps)
                  : a_pass * static_cast<double>(options.integer("client.local_epochs")));
  }
  if (has_noisy_sums(plan.placement)) {
    const auto clients = static_cast<double>(options.integer("data.clients"));
    const bool poisson = options.text("cohort.sampler") == "poisson";
    double share = options.real("cohort.fraction");
    if (!poisson) share = std::max(1.0, std::round(share * clients)) / clients;
    if (options.integer("cohort.size") > 0)
      share = std::min(1.0, static_cast<double>(options.integer("cohort.size")) / clients);
    if (poisson && plan.placement == Placement::central) plan.sampling_rate = share;
    plan.weight_cap = options.real("privacy.weight_cap");
    const double total = options.real("privacy.total_weight");
    plan.denominator = share * (total > 0 ? total : clients);
  }
  return plan;
}

MakeAccountant make_accountants(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  MakeAccountant make = [options, before = plan.setup_noise] {
    auto accountant = accountants().make(options);
    if (before > 0) accountant->add({NoiseKind::gaussian, before, 1, 1});
    return accountant;
  };
  return plan.placement == Placement::distributed ? counting_failed_sums(make) : make;
}

std::unique_ptr<NoiseSource> make_noise_source(const PrivacyPlan& plan, std::uint64_t client,
                                               std::uint64_t round) {
  if (plan.insecure_seed) return make_insecure_noise_source(*plan.insecure_seed, client, round);
  return plan.key ? make_keyed_noise_source(*plan.key, client, round) : make_secure_noise_source();
}

void add_privacy_options(OptionSchema& schema) {
  add_methods(schema, privacy_mechanisms().describe(), Mode::federated);
  schema.add(text_option("privacy.placement", "none",
                         "where noise is added, and so who is trusted: example (in a client's training), "
                         "client (to its update, before it leaves), central (by the server), "
                         "distributed (by a cohort together, with privacy.secure_aggregation)")
                 .one_of({"none", "example", "client", "central", "distributed"}).in(Mode::federated));
  add_methods(schema, clippers().describe(), Mode::federated);
  schema.add(real_option("privacy.clip_norm", 0,
                         "bound on the contribution of one example (placement = example) or client: its L2 "
                         "norm, with laplace its L1 norm, with selective each value")
                 .at_least(0)
                 .or_infinite().in(Mode::federated));
  schema.add(real_option("privacy.noise_multiplier", kChosen,
                         "standard deviation (laplace: scale) of the noise divided by the sensitivity, which "
                         "is the clip norm, or twice that with placement = client; selective: 1 / epsilon of "
                         "one participation; -1: computed from privacy.target_epsilon")
                 .at_least(kChosen).in(Mode::federated));
  schema.add(real_option("privacy.target_epsilon", std::numeric_limits<double>::infinity(),
                         "the run ends before epsilon would pass this")
                 .above(0)
                 .or_infinite().in(Mode::federated));
  schema.add(
      real_option("privacy.delta", 1e-5, "the delta at which epsilon is stated; from 100,000 protected records on, by default the largest power of ten below 1 / records").above(0).at_most(0.5)
          .in(Mode::federated));
  add_methods(schema, accountants().describe(), Mode::federated);
  schema.add(real_option("privacy.sampling_rate", 0,
                         "placement = example: the probability of each example to be in a step's lot; 0: "
                         "client.batch_size over the examples that a client has on average")
                 .at_least(0)
                 .at_most(1).in(Mode::federated));
  schema.add(real_option("privacy.lot_size", 0,
                         "placement = example: the nominal size of a lot (a Poisson-sampled batch), which "
                         "divides the sum of its gradients; 0: client.batch_size, or, if that is 0, the "
                         "sampling rate times the mean number of examples per client")
                 .at_least(0).in(Mode::federated));
  schema.add(
      real_option("privacy.setup_noise", 0,
                  "placement = example: the noise multiplier of a Gaussian release that was made of the same "
                  "examples before the run, such as that of gossamer pca; epsilon counts it; 0: none")
          .at_least(0).in(Mode::split));
  schema.add(real_option("privacy.weight_cap", 0,
                         "placement = central or distributed: an update of n examples has the weight min(n / "
                         "this, 1); 0: each has the weight 1")
                 .at_least(0).in(Mode::federated));
  schema.add(real_option("privacy.total_weight", 0,
                         "placement = central or distributed: the total weight of all clients; a round's sum "
                         "is divided by a cohort's expected share of it; 0: data.clients")
                 .at_least(0).in(Mode::federated));
  schema.add(integer_option("privacy.insecure_seed", -1,
                            "noise from this seed: for tests and identical reruns, without any privacy; -1: "
                            "from the operating system")
                 .at_least(-1).in(Mode::federated));
  schema.add(
      integer_option(
          "privacy.repeats", 1,
          "number of runs like this one on the same data, whose joint epsilon is stated; run.seeds sets it")
          .at_least(1)
          .at_most(1e6)
          .local().by_default().in(Mode::federated));
  schema.add(text_option("privacy.not_covered", "",
                         "written by a private run: names of its releases that epsilon does not cover, which "
                         "summary.json explains")
                 .local().in(Mode::federated));
}

bool is_setting_of_noise(std::string_view key) { return std::ranges::count(kKeys, key) > 0; }

void check_privacy_keys(const Options& options) {
  if (options.text("privacy.mechanism") == "none") {
    for (const char* key : kKeys) {
      if (options.raw(key) != options.schema().find(key)->default_value)
        refuse(std::string(key) + " = " + options.raw(key) +
               ": only used with noise; here privacy.mechanism = none");
    }
    return;
  }
  check_missing(options);
  if (placement_of(options) == Placement::distributed) static_cast<void>(noise_shares(options));
  check_noise(options);
  check_clipping(options);
  check_placement(options);
}

std::optional<std::string> noise_for_target(const Options& options, std::uint64_t releases) {
  const PrivacyPlan plan = privacy_plan(options);
  if (!plan.target_epsilon || has_noise(options)) return std::nullopt;
  PrivacyEvent event = plan.event();
  event.steps *= std::max<std::uint64_t>(1, releases);
  return six_digits_up(noise_multiplier_for(make_accountants(options), event, plan.delta, *plan.target_epsilon));
}

void check_noise_settings(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  if (plan.target_epsilon && options.given("privacy.noise_multiplier") &&
      (plan.noise_multiplier == 0 ||
       steps_for(make_accountants(options), plan.event(), plan.delta, *plan.target_epsilon) < plan.steps))
    refuse("privacy.target_epsilon = " + options.raw("privacy.target_epsilon") +
           ": not even one round with privacy.noise_multiplier = " + options.raw("privacy.noise_multiplier") +
           " keeps to it; give more noise, or none to have it chosen");
  if (plan.adaptive) static_cast<void>(AdaptiveClip(plan));
}

}  // namespace gossamer
