#include "client/descriptions.h"
#include "client/trainers/rules/algorithm_parts.h"
#include "client/trainers/rules/training_rules.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

using Needs = AlgorithmTraits::Needs;

const char* const kFedAvg =
    "McMahan, Moore, Ramage, Hampson, Aguera y Arcas: Communication-efficient learning of deep networks from "
    "decentralized data, 2017";
const char* const kElastic = "Zhang, Choromanska, LeCun: Deep learning with elastic averaging SGD, 2015";

std::vector<OptionSpec> eamsgd_options() {
  std::vector<OptionSpec> options = elastic_options("eamsgd");
  options.push_back(real_option("algorithm.eamsgd.momentum", 0.99, "delta, Nesterov momentum of the clients")
                        .at_least(0)
                        .at_most(1));
  return options;
}

std::vector<OptionSpec> diloco_options() {
  return {integer_option("algorithm.diloco.fragments", 1,
                         "DistributedDataParallel: parts of the model that are averaged in turns, each once "
                         "per client.local_steps")
              .at_least(1)
              .newer()
              .in(Mode::data_parallel),
          integer_option("algorithm.diloco.overlap_steps", 0,
                         "DistributedDataParallel: steps that training goes on while a fragment is averaged")
              .at_least(0)
              .newer()
              .in(Mode::data_parallel)};
}

// Appends the user-registered training loops to the built-in algorithms.
std::vector<AlgorithmRules> with_registered_loops(std::vector<AlgorithmRules> table) {
  for (const AddedMethod& loop : added_methods("algorithm.name"))
    table.push_back(
        {.info = loop.info, .traits = {.client_state = loop.keeps_state}, .plain_training = true});
  return table;
}

}  // namespace

const std::vector<AlgorithmRules>& algorithm_rules() {
  static const std::vector<AlgorithmRules> table = with_registered_loops({
      {.info = {"fedavg", "epochs of local SGD, models averaged by examples", kFedAvg, {}},
       .plain_training = true},
      {.info = {"fedsgd", "one full-batch gradient step per round", kFedAvg, {}}, .plain_training = true},
      {.info =
           {"fedprox",
            "fedavg with a proximal term; partial work of stragglers is kept",
            "Li, Sahu, Zaheer, Sanjabi, Talwalkar, Smith: Federated optimization in heterogeneous networks, "
            "2020",
            {real_option("algorithm.fedprox.mu", 1, "weight of the proximal term").at_least(0)}},
       .traits = {.keeps_partial_work = true}},
      {.info =
           {"scaffold",
            "fedavg whose clients correct their steps by control variates, for non-IID data",
            "Karimireddy, Kale, Mohri, Reddi, Stich, Suresh: SCAFFOLD: stochastic controlled averaging for "
            "federated learning, 2020",
            {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"bsp"},
                  .why = "its control variates are those of whole rounds",
                  .client_state = true},
       .companion = "scaffold.control"},
      {.info =
           {"fednova",
            "fedavg with updates normalised by their number of local steps; partial work of stragglers is "
            "kept",
            "Wang, Liu, Liang, Joshi, Poor: Tackling the objective inconsistency problem in heterogeneous "
            "federated optimization, 2020",
            {text_option(
                 "algorithm.fednova.effective_steps", "mean",
                 "effective number of steps per round: the mean of the clients' steps, weighted by examples, "
                 "as published; or, if not set, the harmonic mean, which never extrapolates beyond their "
                 "models")
                 .one_of({"mean", "harmonic"})
                 .newer()}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"bsp"},
                  .why = "it weighs the updates of a round",
                  .keeps_partial_work = true}},
      {.info = {"feddyn",
                "fedavg with dynamic regularisation, which aligns the clients' optima, for non-IID data",
                "Acar, Zhao, Matas, Mattina, Whatmough, Saligrama: Federated learning based on dynamic "
                "regularization, 2021",
                {real_option("algorithm.feddyn.alpha", 0.1,
                             "weight of the proximal term; if not set, 0.5 with an adaptive optimizer")
                     .above(0)
                     .newer()}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"bsp"},
                  .why = "its correction is that of whole rounds",
                  .client_state = true},
       .companion = "feddyn.correction"},
      {.info = {"diloco",
                "workers that exchange every few hundred AdamW steps, and a server with Nesterov momentum",
                "Douillard et al.: DiLoCo: distributed low-communication training of language models, 2023",
                diloco_options()},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"bsp"},
                  .why = "workers keep their optimizer from round to round"},
       .plain_training = true},
      {.info = {"local_sgd",
                "client.local_steps steps on every worker, then their mean",
                "Stich: Local SGD converges fast and communicates little, 2019",
                {}},
       .plain_training = true},
      {.info = {"easgd", "clients with models of their own, tied elastically to a centre", kElastic,
                elastic_options("easgd")},
       .traits = elastic_traits()},
      {.info = {"eamsgd", "easgd with Nesterov momentum on the clients", kElastic, eamsgd_options()},
       .traits = elastic_traits()},
      {.info = {"downpour",
                "asynchronous workers push the sums of their plain steps",
                "Dean et al.: Large scale distributed deep networks, 2012",
                {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"async"},
                  .why = "its rule is for updates that arrive one by one",
                  .adds_up = true}},
      {.info = {"fedasync",
                "asynchronous fedavg: each client's model is mixed in as it comes in",
                "Xie, Koyejo, Gupta: Asynchronous federated optimization, 2019",
                {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"async"},
                  .why = "its rule is for updates that arrive one by one"},
       .plain_training = true},
      {.info = {"fedbuff",
                "asynchronous fedavg: every sync.buffer updates make a new model",
                "Nguyen, Malik, Zhan, Yousefpour, Rabbat, Malek, Huba: Federated learning with buffered "
                "asynchronous aggregation, 2022",
                {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"buffered"},
                  .why = "its rule is for a buffer of updates"},
       .plain_training = true},
      {.info = {"dc_asgd",
                "asynchronous SGD with delay compensation",
                "Zheng, Meng, Wang, Chen, Yu, Ma, Liu: Asynchronous stochastic gradient descent with delay "
                "compensation, 2017",
                {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"async"},
                  .why = "its rule is for updates that arrive one by one"}},
      {.info =
           {"adaptive_tau",
            "local SGD whose number of local steps the server chooses under a budget of time (sync.budget_s)",
            "Wang, Tuor, Salonidis, Leung, Makaya, He, Chan: Adaptive federated learning in resource "
            "constrained edge computing systems, 2019",
            {}},
       .traits = {.needs = Needs::server,
                  .sync_modes = {"bsp"},
                  .why = "its rule is for rounds in which all train from the same model",
                  .client_state = true,
                  .reports_on_tau = true}},
      {.info =
           {"sync_sgd",
            "synchronous data-parallel SGD: peers step by their mean gradient, all-reduced during the "
            "backward pass",
            "Li et al.: PyTorch Distributed: experiences on accelerating data parallel training, 2020",
            {integer_option("algorithm.sync_sgd.bucket_kb", 256,
                            "size of a bucket of gradients for one all-reduce, in KiB")
                 .at_least(1)
                 .at_most(1 << 20),
             text_option(
                 "algorithm.sync_sgd.factors", "auto",
                 "when a dense layer's gradient is sent as its two factors. auto (fast networks): if they "
                 "are under an eighth of its size, and every peer multiplies all of them (on machines of one "
                 "kind), or under half, and every peer computes some rows of the weights for all; shorter "
                 "(slow networks): whenever they are smaller, and every peer multiplies all; never")
                 .one_of({"auto", "shorter", "never"}),
             text_option("algorithm.sync_sgd.batches", "proportional",
                         "a peer's share of each step: in proportion to its examples, or client.batch_size "
                         "while it has any, which is the default with server.weighting = uniform")
                 .one_of({"proportional", "equal"})
                 .local()
                 .shared()}},
       .traits = {.needs = Needs::summing_peers,
                  .sync_modes = {"bsp"},
                  .why = "all make each step together",
                  .exchanges_gradients = true}},
      {.info =
           {"codistillation",
            "peers with a model each, which learn from their neighbours' predictions in place of averaging",
            "Anil, Pereyra, Passos, Ormandi, Dahl, Hinton: Large scale distributed neural network training "
            "through online distillation, 2018",
            {real_option("algorithm.codistillation.weight", 1,
                         "weight of the loss towards the mean of the neighbours' predictions; 0: each peer "
                         "trains alone")
                 .at_least(0)
                 .newer(),
             integer_option("algorithm.codistillation.burn_in_rounds", 5,
                            "first rounds, in which each peer trains alone")
                 .at_least(0)
                 .newer()}},
       .traits = {.needs = Needs::neighbours}},
      lbfgs_rules(),
      conjugate_gradient_rules(),
  });
  return table;
}

MethodGroup algorithm_descriptions() {
  MethodGroup group{"algorithms", "algorithm.name", "fedavg", "how clients train and what they exchange", {}};
  group.methods.reserve(algorithm_rules().size());
  for (const AlgorithmRules& rules : algorithm_rules()) group.methods.push_back(rules.info);
  return group;
}

const AlgorithmRules& rules_of_algorithm(const std::string& name) {
  for (const AlgorithmRules& rules : algorithm_rules()) {
    if (rules.info.name == name) return rules;
  }
  throw ConfigError("algorithm.name = " + name + ": no such method");
}

const AlgorithmRules& rules_of_algorithm(const Options& options) {
  return rules_of_algorithm(options.text("algorithm.name"));
}

std::vector<TensorSpec> AlgorithmRules::companions(const ParameterLayout& model) const {
  if (companion.empty()) return {};
  return {{companion, {static_cast<std::int64_t>(model.parameter_count())}, 0, 0, TensorRole::companion}};
}

bool trainer_keeps_state(const Options& options) {
  return rules_of_algorithm(options).traits.client_state || keeps_momentum(options) ||
         !options.text("model.personal").empty();
}

bool compresses_gradients(const Options& options) {
  return has_update_compressor(options) && rules_of_algorithm(options).traits.exchanges_gradients;
}

}  // namespace gossamer
