#include "server/keeper/privacy_limits.h"

#include <algorithm>
#include <cmath>

#include "core/settings/not_covered.h"
#include "core/text/text.h"
#include "privacy/privacy_plan.h"
#include "server/run_privacy.h"

namespace gossamer {
namespace {

// Returns the epsilon of all planned repeats of the run, rounded up to two decimals.
double epsilon_of_repeats(const Options& options, const PrivacyPlan& plan) {
  const MakeAccountant make = make_accountants(options);
  PrivacyEvent event = plan.event();
  event.steps *= std::max<std::uint64_t>(1, counting_plan(options).planned);
  if (plan.target_epsilon)
    event.steps = std::min(event.steps, steps_for(make, event, plan.delta, *plan.target_epsilon));
  event.steps *= static_cast<std::uint64_t>(options.integer("privacy.repeats"));
  const auto accountant = make();
  accountant->add(event);
  return std::ceil(accountant->epsilon(plan.delta) * 100) / 100;
}

std::string describe_repeats_limit(const Options& options, const PrivacyPlan& plan) {
  std::string line = "privacy.repeats = " + options.raw("privacy.repeats") +
                     " (run.seeds): each run states its own epsilon, and the epsilons of runs on the same "
                     "data add up";
  if (plan.noise_multiplier == 0) return line;
  return line + "; all together are planned to spend " + shortest(epsilon_of_repeats(options, plan));
}

// Returns the explanation of a name in privacy.not_covered; empty for an unknown name.
std::string explain_limit(const std::string& name, const Options& options, const PrivacyPlan& plan) {
  const auto chosen = [&](const std::string& key) { return key + " = " + options.raw(key) + ": "; };
  // Only a run that an earlier version began has these.
  if (name == "categories" || name == "channels" || name == "classes" || name == "fill" ||
      name.starts_with("picture_") || name == "vocabulary")
    return "this run has taken its " + name +
           " from the data, which privacy does not cover; its model shows that";
  if (name == "clients")
    return chosen("data.clients") +
           "epsilon does not hide which clients there are, since the data names them; that is harmless if "
           "their names are public, as hospitals' are, but not if each is a person";
  if (name == "initial")
    return chosen("model.initial") +
           "epsilon does not cover that model; if it was trained on the same data, add its epsilon, and "
           "without "
           "one there is no guarantee";
  if (name == "labels")
    return chosen("split.cut") +
           "the edge gets the labels and the number of examples as they are; epsilon covers only the "
           "features, and only if the layers in front of the cut were not trained on them";
  if (name == "loop_clips")
    return "epsilon rests on the loop's promise that it clips each example's gradient to privacy.clip_norm";
  if (name == "loop_uses_sums")
    return "epsilon rests on the loop's promise that data reach the model only through the noisy sums, and "
           "never make it skip or fail";
  if (name == "records")
    return std::string("only the operator can read the run's records: times and bytes are without noise") +
           (plan.placement == Placement::central
                ? ", metrics.jsonl tells who took part, and a journal has the updates"
            : plan.placement == Placement::distributed ? ", and they tell who took part"
                                                       : "") +
           "; publish the model and epsilon";
  if (name == "repeats") return describe_repeats_limit(options, plan);
  if (name == "shares")
    return chosen("data.partition") +
           "epsilon holds for a client's whole share, not for a person with examples in several shares; "
           "data.partition = natural makes each person a client";
  if (name == "split")
    return "data.split = position: one example less divides all others anew, so epsilon holds for the "
           "clients' shares and not for the file" +
           std::string(options.text("data.dataset") == "shakespeare"
                           ? ""
                           : "; a new run with data.split = content covers the file");
  if (name == "states")
    return "only the operator can read the checkpoints, which have the clients' states without noise";
  if (name == "test_rows")
    return chosen("server.evaluate") +
           "the test examples are held out of the protected data, and privacy does not cover test accuracy "
           "and loss; give test examples of their own, or server.evaluate = never";
  if (name == "timing")
    return "the model depends on the clients' running times, which follow their numbers of examples and "
           "which privacy does not cover; use sync.mode = bsp without cohort.deadline_s, "
           "sync.backup_workers and compression.up = auto";
  return "";
}

}  // namespace

std::map<std::string, std::string> privacy_limits(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  std::map<std::string, std::string> limits;
  if (!plan.is_private()) return limits;
  for (const std::string& name : not_covered(options)) {
    if (std::string line = explain_limit(name, options, plan); !line.empty()) limits[name] = std::move(line);
  }
  return limits;
}

}  // namespace gossamer
