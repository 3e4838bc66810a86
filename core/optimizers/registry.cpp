#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

OptionSpec decay_option(const std::string& key, double decay, const std::string& moment) {
  return real_option(key, decay, "decay of " + moment).at_least(0).at_most(0.999999).newer();
}

std::vector<OptionSpec> moment_options(const std::string& prefix, std::vector<OptionSpec> more = {}) {
  more.insert(more.begin(), {decay_option(prefix + "beta1", 0.9, "the first moment"),
                             decay_option(prefix + "beta2", 0.999, "the second moment"),
                             real_option(prefix + "epsilon", 1e-8, "added to the denominator").above(0).newer()});
  return more;
}

}  // namespace

const Registry<ClientOptimizer, FloatRoom>& client_optimizers() {
  static const Registry<ClientOptimizer, FloatRoom> table{
      "client_optimizers",
      "client.optimizer",
      "sgd",
      "how clients turn gradients into steps",
      {
          {{"sgd",
            "stochastic gradient descent, with momentum if asked",
            "",
            {real_option("client.momentum", 0, "momentum of sgd").at_least(0).at_most(0.999999),
             flag_option("client.nesterov", false, "Nesterov's form of the momentum")}},
           make_sgd},
          {{"adam",
            "moments of the gradient, bias-corrected",
            "Kingma, Ba: Adam: a method for stochastic optimization, 2015",
            {real_option("client.adam.beta1", 0.9, "decay of the first moment").at_least(0).at_most(0.999999),
             real_option("client.adam.beta2", 0.999, "decay of the second moment")
                 .at_least(0)
                 .at_most(0.999999),
             real_option("client.adam.epsilon", 1e-8, "added to the denominator").above(0)}},
           make_adam},
          {{"adamw", "adam whose weight decay is no part of the gradient",
            "Loshchilov, Hutter: Decoupled weight decay regularization, 2019",
            moment_options("client.adamw.")},
           make_adamw},
          {{"rmsprop",
            "gradient over its running root mean square",
            "Hinton, Srivastava, Swersky: Neural networks for machine learning, lecture 6e, 2012",
            {real_option("client.rmsprop.alpha", 0.99, "decay of the mean square")
                 .at_least(0)
                 .at_most(0.999999),
             real_option("client.rmsprop.epsilon", 1e-8, "added to the denominator").above(0)}},
           make_rmsprop},
          {{"adagrad",
            "gradient over the root of its summed squares",
            "Duchi, Hazan, Singer: Adaptive subgradient methods, 2011",
            {real_option("client.adagrad.epsilon", 1e-10, "added to the denominator").above(0)}},
           make_adagrad},
          {{"adadelta",
            "gradient times the ratio of the running sizes of steps and gradients",
            "Zeiler: ADADELTA: an adaptive learning rate method, 2012",
            {decay_option("client.adadelta.rho", 0.9, "both mean squares"),
             real_option("client.adadelta.epsilon", 1e-6, "added under both roots").above(0).newer()}},
           make_adadelta},
          {{"adamax", "adam with a decaying maximum in place of the root mean square",
            "Kingma, Ba: Adam: a method for stochastic optimization, 2015", moment_options("client.adamax.")},
           make_adamax},
          {{"nadam", "adam with Nesterov's momentum",
            "Dozat: Incorporating Nesterov momentum into Adam, 2016",
            moment_options("client.nadam.", {real_option("client.nadam.momentum_decay", 0.004,
                                                         "speed at which the momentum grows to beta1")
                                                 .at_least(0)
                                                 .newer()})},
           make_nadam},
          {{"amsgrad", "adam that divides by the largest second moment so far",
            "Reddi, Kale, Kumar: On the convergence of Adam and beyond, 2018",
            moment_options("client.amsgrad.")},
           make_amsgrad},
      }};
  return table;
}

}  // namespace gossamer
