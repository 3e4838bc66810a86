// Strategies, and loops that work with them. app.flaw chooses a mistake.
#include <torch/torch.h>

#include "examples/own_method/fedexp.h"
#include "examples/own_method/moon.h"

namespace own {
namespace {

std::string flaw_of(const gossamer::Options& options) {
  return gossamer::app_setting<std::string>(options, "flaw", "");
}

struct Encoder : torch::nn::Module {
  torch::Tensor features(const torch::Tensor& x) { return second(norm(first(x.flatten(1))).tanh()); }
  torch::Tensor forward(const torch::Tensor& x) { return head(features(x)); }

  torch::nn::Linear first = register_module("first", torch::nn::Linear(16, 8));
  torch::nn::BatchNorm1d norm = register_module("norm", torch::nn::BatchNorm1d(8));
  torch::nn::Linear second = register_module("second", torch::nn::Linear(8, 6));
  torch::nn::Linear head = register_module("head", torch::nn::Linear(6, 4));
};

// Reports what it was given, and reads app.batches batches.
double report_work(Encoder& net, gossamer::Work& work) {
  const torch::Tensor labels = work.labels();
  work.metrics = {{"steps", work.steps}, {"zeros", (labels == 0).sum().item<double>() / labels.numel()}};
  if (work.settings.contains("shift")) net.head->bias.data().add_(work.settings.at("shift"));
  if (flaw_of(work.options) == "state") work.state().clear();
  for (int batch = 0; batch < gossamer::app_setting(work.options, "batches", 1); ++batch)
    work.get_batch({0, 1});
  work.samples = gossamer::app_setting(work.options, "samples", 0);
  return 1;
}

// Momentum with random steps. It keeps the names in its last record, and ends a run at app.last.
gossamer::StrategyRules wandering() {
  return {.update =
              [](gossamer::ServerRound& round, const torch::Tensor& mean) {
                const std::string flaw = flaw_of(round.options);
                torch::Tensor& velocity = round.state.try_emplace("v", torch::zeros_like(mean)).first->second;
                velocity = 0.5 * velocity + mean + 1e-3 * torch::randn_like(mean);
                if (flaw == "short") return mean.narrow(0, 0, 3);
                return round.model.add_(velocity) * (flaw == "infinite" ? INFINITY : 1);
              },
          .after_round =
              [](gossamer::ServerRound& round, const gossamer::MetricValues& record) {
                TORCH_CHECK(record.contains("clients") != record.contains("epsilon"),
                            "a private run tells too much");
                return round.round == gossamer::app_setting(round.options, "last", 0);
              }};
}

// Leaves out the first client of each cohort, and tells the others to move the head's bias by the round's
// number.
gossamer::StrategyRules planning() {
  return {.plan = [](gossamer::ServerRound& round, const std::vector<std::int64_t>& cohort) {
    const torch::Tensor shift = torch::full({4}, static_cast<float>(round.round));
    std::map<std::int64_t, gossamer::TensorMap> plan;
    for (const std::int64_t client : cohort) plan[client] = {{"shift", shift}};
    if (plan.size() > 1) plan.erase(plan.begin());
    return plan;
  }};
}

}  // namespace

void add_methods() {
  gossamer::add_model("encoder", [](auto&, const gossamer::Options& options) {
    auto net = std::make_shared<Encoder>();
    net->norm->train(!gossamer::app_setting(options, "frozen_norm", false));
    return net;
  });
  add_fedexp();
  add_moon<Encoder>();
  gossamer::add_loop("reports", report_work);
  gossamer::add_strategy("wandering", wandering());
  gossamer::add_strategy("planning", planning());
  gossamer::add_strategy("headless", {.update = [](gossamer::ServerRound& round, const torch::Tensor& mean) {
                           round.by_name(mean).at("head.weight").zero_();
                           return round.model + mean;
                         }});
}

}  // namespace own
