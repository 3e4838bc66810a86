#include "engine/rules/configuration_checks.h"

namespace gossamer {

void check_attack(const Options& options, const AlgorithmTraits& algorithm, RunsIn place) {
  const std::string clients = "attack.clients = " + options.raw("attack.clients");
  if (options.text("attack.name") == "none") {
    if (options.changed("attack.clients")) refuse(clients + ": only used with attack.name; give one");
    return;
  }
  const std::string chosen = "attack.name = " + options.text("attack.name");
  if (options.integer("attack.clients") > options.integer("data.clients"))
    refuse(clients + ": expected at most data.clients = " + options.raw("data.clients"));
  if (options.text("attack.name") == "label_flip" && options.text("data.target") == "number")
    refuse("attack.name = label_flip: with data.target = number there are no classes to flip; use sign_flip");
  if (algorithm.exchanges_gradients)
    refuse(chosen +
           ": changes a round's update, and with algorithm.name = " + options.text("algorithm.name") +
           " peers exchange gradients; use algorithm.name = " + algorithm.alternative);
  if (!attack_estimates(options.text("attack.name"))) return;
  const std::string others = "; use attack.name = sign_flip, gaussian or label_flip";
  if (place == RunsIn::zmq)
    refuse(chosen + ": bad clients train on the data of all of them, which no process of a fleet has" +
           others + ", or gossamer simulate");
  if (algorithm.client_state)
    refuse(chosen + ": bad clients train for each other, and with " + key_of_client_state(options) +
           " each has a state of its own" + others);
  if (options.text("privacy.mechanism") != "none")
    refuse(chosen + ": bad clients train on each other's data, for which no noise is counted" + others);
}

}  // namespace gossamer
