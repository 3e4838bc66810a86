#include "engine/c/loop_strategy.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "core/checksum.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "core/text/printable.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

std::vector<TensorSpec> declared_extra_tensors(LoopTensors given) {
  std::vector<TensorSpec> extras;
  std::set<std::string> names;
  for (const gossamer_tensor& tensor : given) {
    TensorSpec& extra = extras.emplace_back(declared_tensor(tensor));
    if (extra.type != TensorType::f32 || extra.size == 0 || printable(extra.name) != extra.name ||
        !names.insert(extra.name).second)
      throw wrong_call_error("extra " + extra.name +
                             ": expected float32, at least one value, and a name of its own");
    extra.name.insert(0, kExtraPrefix);
    extra.role = TensorRole::parameter;
  }
  return extras;
}

// Returns the first `used` of the decision's values. Throws CallError unless they are finite.
std::span<const float> decided_values(const gossamer_decision& decision, const ParameterLayout& layout,
                                      std::size_t used) {
  if (decision.value_count != layout.size())
    throw wrong_call_error("decision.value_count = " + std::to_string(decision.value_count) + "; expected " +
                           std::to_string(layout.size()));
  const auto values = checked_span(decision.values, decision.value_count, "decision.values");
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.offset < used && !all_finite(std::as_bytes(values.subspan(tensor.offset, tensor.size))))
      throw CallError(GOSSAMER_ERROR_VALUE,
                      "tensor " + tensor.name + " has NaN or an infinity; expected finite numbers");
  }
  return values.first(used);
}

std::string replies_as_json(std::span<const Strategy::Reply> replies) {
  nlohmann::json all = nlohmann::json::array();
  for (const auto& [update, weight] : replies) {
    all.push_back({{"client", update.info.client},
                   {"weight", weight},
                   {"samples", update.info.samples},
                   {"metrics", metrics_for_strategy(update.info)}});
  }
  return all.dump();
}

}  // namespace

Strategy::Plan plan_from_orders(std::span<const gossamer_order> orders, std::span<const ClientId> clients,
                                std::uint64_t most_bytes) {
  Strategy::Plan plan;
  std::map<std::pair<const void*, std::size_t>, SharedBytes> copies;
  for (const gossamer_order& order : orders) {
    const std::string client = "client " + std::to_string(order.client);
    if (!std::ranges::binary_search(clients, order.client))
      throw wrong_call_error(client +
                             " is not among this round's clients; with cohort.fraction = 1 all are offered");
    if (order.settings_size > most_bytes)
      throw wrong_call_error("the settings of " + client + " have " + std::to_string(order.settings_size) +
                             " bytes; expected at most " + std::to_string(most_bytes));
    const auto bytes =
        checked_span(static_cast<const std::byte*>(order.settings), order.settings_size, "settings");
    const auto [copy, is_new] = copies.try_emplace({order.settings, order.settings_size});
    if (is_new) copy->second = SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()));
    if (!plan.emplace(order.client, copy->second).second) throw wrong_call_error(client + " comes twice");
  }
  return plan;
}

LoopStrategy::LoopStrategy(RequestQueue& queue, std::uint32_t parts, LoopTensors extras)
    : queue_(queue),
      parts_{(parts & GOSSAMER_PLANS) != 0, (parts & GOSSAMER_AGGREGATES) != 0,
             (parts & GOSSAMER_UPDATES) != 0, (parts & GOSSAMER_PLANS_EVALUATIONS) != 0},
      extras_(declared_extra_tensors(extras)) {
  if (parts > (GOSSAMER_PLANS | GOSSAMER_AGGREGATES | GOSSAMER_UPDATES | GOSSAMER_PLANS_EVALUATIONS))
    throw wrong_call_error("parts = " + std::to_string(parts) +
                           "; expected the bits GOSSAMER_PLANS to GOSSAMER_PLANS_EVALUATIONS");
  if (!extras_.empty() && !parts_.aggregates && !parts_.updates)
    throw wrong_call_error(
        "the strategy has extras, but neither aggregate() nor update(), which would get them");
}

std::string LoopStrategy::setting() const {
  return std::string(parts_.plans ? "plan," : "") + (parts_.aggregates ? "aggregate," : "") +
         (parts_.updates ? "update," : "") + (parts_.plans_evaluations ? "plan_evaluation," : "") +
         (extras_.empty() ? "" : "extra,") + "after_round";
}

void LoopStrategy::set_run(const Options& options, const ParameterLayout& layout) {
  is_private_ = privacy_plan(options).is_private();
  most_settings_bytes_ = most_settings_bytes(layout);
  if (parts_.plans_evaluations && !evaluates_at_clients(options))
    log_warning("the strategy's plan_evaluation() is only called with server.evaluate = clients");
}

Strategy::Plan LoopStrategy::ask_plan(gossamer_task task, Round round, std::span<const ClientId> clients) {
  Plan made;
  const auto take = [&](const gossamer_decision& decision) {
    made = plan_from_orders(checked_span(decision.orders, decision.order_count, "decision.orders"), clients,
                            most_settings_bytes_);
  };
  const nlohmann::json offered = std::vector(clients.begin(), clients.end());
  call_strategy({.task = task, .round = round, .text = offered.dump()}, {.take = take});
  return made;
}

FloatBuffer LoopStrategy::aggregate(Round round, const Parameters& model, std::span<const Reply> replies,
                                    const ReadReply& read) {
  FloatBuffer result;
  const auto read_update = [&](std::size_t index, std::span<float> values) {
    std::ranges::copy(read(replies[index].update), values.begin());
  };
  const auto take = [&](const gossamer_decision& decision) {
    const auto values = decided_values(decision, *model.layout, model.values.size());
    result.assign(values.begin(), values.end());
    std::ranges::fill(
        std::span(result).subspan(model.layout->parameter_count(), model.layout->frozen().size()), 0.0F);
  };
  call_strategy({.task = GOSSAMER_AGGREGATE,
                 .round = round,
                 .model = {nullptr, model.values},
                 .text = replies_as_json(replies)},
                {replies.size(), read_update, take});
  return result;
}

void LoopStrategy::update(Round round, const Parameters& model, std::span<float> update,
                          std::optional<Totals> totals) {
  nlohmann::json known = nlohmann::json::object();
  if (totals) known = {{"clients", totals->updates}, {"weight", totals->weight}};
  const auto read_update = [&](std::size_t, std::span<float> values) {
    std::ranges::copy(update, values.begin());
  };
  const auto take = [&](const gossamer_decision& decision) {
    std::ranges::copy(decided_values(decision, *model.layout, model.layout->parameter_count()),
                      update.begin());
  };
  call_strategy(
      {.task = GOSSAMER_UPDATE, .round = round, .model = {nullptr, model.values}, .text = known.dump()},
      {1, read_update, take});
}

void LoopStrategy::after_round(const RoundMetrics& metrics, const Parameters& model) {
  const auto take = [&](const gossamer_decision& decision) {
    const auto state =
        checked_span(static_cast<const char*>(decision.state), decision.state_size, "decision.state");
    state_ = {{state.begin(), state.end()}, decision.ends_run != 0};
  };
  call_strategy({.task = GOSSAMER_AFTER_ROUND,
                 .round = metrics.round,
                 .model = {nullptr, model.values},
                 .text = record_for_strategy(metrics, is_private_)},
                {.take = take});
}

void LoopStrategy::restore(const CheckpointReader& reader) {
  state_.restore(reader);
  queue_.push_notice({.task = GOSSAMER_RESTORED, .state = state_.bytes});
}

void LoopStrategy::call_strategy(LoopRequest request, const StrategyCall& call) {
  const std::string failed = "the strategy has failed in round " + std::to_string(request.round) + ": ";
  request.call = &call;
  const LoopAnswer answer = queue_.wait(queue_.ask(std::move(request)));
  if (const auto* fault = std::get_if<Fault>(&answer.content)) throw StrategyError(failed + fault->reason);
  if (!std::holds_alternative<AcceptedDecision>(answer.content))
    throw StrategyError(failed + "its loop has ended");
}

}  // namespace gossamer
