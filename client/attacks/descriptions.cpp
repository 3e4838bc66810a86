#include "client/descriptions.h"

namespace gossamer {

MethodGroup attack_descriptions() {
  const auto factor = [](const std::string& key, double value, const std::string& help) {
    return real_option(key, value, help).above(0).newer();
  };
  return {
      "attacks",
      "attack.name",
      "none",
      "the attack of malicious clients, for experiments with server.aggregator",
      {
          {"none", "all clients are honest", "", {}},
          {"sign_flip",
           "the honest update times a negative number",
           "Li, Xu, Chen, Giannakis, Ling: RSA: Byzantine-robust stochastic aggregation methods for "
           "distributed learning from heterogeneous datasets, 2019",
           {factor("attack.sign_flip.scale", 4, "the update is multiplied by minus this")}},
          {"gaussian",
           "noise in place of the update",
           "Blanchard, El Mhamdi, Guerraoui, Stainer: Machine learning with adversaries: Byzantine tolerant "
           "gradient descent, 2017",
           {factor("attack.gaussian.scale", 10, "length of the noise, in lengths of the honest update")}},
          {"alie",
           "the mean of the honest updates, moved by as many standard deviations as pass for honest; both "
           "estimated from the bad clients' own data",
           "Baruch, Baruch, Goldberg: A little is enough: circumventing defenses for distributed learning, "
           "2019",
           {real_option("attack.alie.deviations", 0,
                        "standard deviations (z); 0: from data.clients and attack.clients, as in the paper")
                .at_least(0)
                .newer()}},
          {"ipm",
           "the mean of the honest updates times a small negative number; estimated from the bad clients' "
           "own data",
           "Xie, Koyejo, Gupta: Fall of empires: breaking Byzantine-tolerant SGD by inner product "
           "manipulation, 2019",
           {factor("attack.ipm.scale", 0.5, "the mean is multiplied by minus this")}},
          {"label_flip",
           "honest training on wrong labels: the last class for the first, and so on",
           "Tolpegin, Truex, Gursoy, Liu: Data poisoning attacks against federated learning systems, 2020",
           {}},
      },
      true};
}

bool attack_estimates(const std::string& name) { return name == "alie" || name == "ipm"; }

void add_attack_options(OptionSchema& schema) {
  add_methods(schema, attack_descriptions(), Mode::loop);
  schema.add(integer_option("attack.clients", 1, "number of bad clients, drawn by run.seed")
                 .at_least(1)
                 .newer()
                 .in(Mode::loop));
}

}  // namespace gossamer
