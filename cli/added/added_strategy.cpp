// The rules of add_strategy() as the server's Strategy.
#include "cli/added/added_strategy.h"

#include <torch/torch.h>

#include <format>
#include <nlohmann/json.hpp>

#include "cli/added/app_settings.h"
#include "cli/added/tensor_bytes.h"
#include "cli/added/thread_generator.h"
#include "cli/added/torch.h"
#include "cli/added/users_code.h"
#include "core/checksum.h"
#include "core/errors/failure.h"
#include "core/rng.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "core/vectors.h"
#include "server/strategy/strategy.h"
#include "server/strategy/strategy_records.h"

namespace gossamer {
namespace {

bool has_same_tensors(const TensorMap& one, const TensorMap& other) {
  return std::ranges::equal(one, other, [](const auto& a, const auto& b) {
    return a.first == b.first && a.second.is_same(b.second);
  });
}

// Returns a record's numbers. Those of an object have names such as "test_metrics.dice".
MetricValues numbers_in(const std::string& record) {
  MetricValues numbers;
  const auto fields = nlohmann::json::parse(record);
  for (const auto& [name, value] : fields.items()) {
    if (value.is_number()) numbers[name] = value;
    if (!value.is_object()) continue;
    for (const auto& [part, number] : value.items()) {
      if (number.is_number()) numbers[std::format("{}.{}", name, part)] = number;
    }
  }
  return numbers;
}

class AddedStrategy final : public Strategy {
 public:
  AddedStrategy(Options options, StrategyRules rules, std::shared_ptr<const ParameterLayout> layout,
                bool checks_settings)
      : options_(std::move(options)),
        rules_(std::move(rules)),
        layout_(std::move(layout)),
        checks_settings_(checks_settings) {}

  Parts parts() const noexcept override {
    return {rules_.plan != nullptr, rules_.aggregate != nullptr, rules_.update != nullptr};
  }

  Plan plan(Round round, std::span<const ClientId> clients) override {
    return call("plan", round, nullptr, [&](ServerRound& view) {
      Plan made;
      const TensorMap* last = nullptr;
      SharedBytes encoded;
      for (const auto& [client, settings] : rules_.plan(view, {clients.begin(), clients.end()})) {
        TORCH_CHECK(std::ranges::binary_search(clients, client), "client ", client,
                    " is not in the cohort; with cohort.fraction = 1 all are");
        if (last == nullptr || !has_same_tensors(*last, settings)) {
          const std::string text = to_bytes(settings);
          TORCH_CHECK(text.size() <= most_settings_bytes(*layout_), "the settings have ", text.size(),
                      " bytes; expected at most ", most_settings_bytes(*layout_));
          const auto bytes = std::as_bytes(std::span(text));
          encoded = SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()));
        }
        made.emplace(client, encoded);
        last = &settings;
      }
      return made;
    });
  }

  FloatBuffer aggregate(Round round, const Parameters& model, std::span<const Reply> replies,
                        const ReadReply& read) override {
    FloatBuffer result(layout_->size(), 0.0F);
    std::vector<gossamer::Reply> shown;
    double total = 0;
    for (const Reply& reply : replies) {
      const UpdateInfo& info = reply.update.info;
      shown.push_back({info.client, reply.weight, info.samples, metrics_for_strategy(info),
                       [&] { return parameters_of(read(reply.update)); }});
      total += reply.weight;
    }
    // Buffers take no part in the rule: beyond their mean, a running variance may be negative.
    const std::size_t first = layout_->parameter_count() + layout_->frozen().size();
    for (const Reply& reply : first<result.size() && total> 0 ? replies : std::span<const Reply>()) {
      const FloatBuffer update = read(reply.update);
      add_scaled(std::span(result).subspan(first), static_cast<float>(reply.weight / total),
                 std::span(update).subspan(first));
    }
    call("aggregate", round, &model,
         [&](ServerRound& view) { write(rules_.aggregate(view, shown), result); });
    return result;
  }

  void update(Round round, const Parameters& model, std::span<float> update, std::optional<Totals>) override {
    call("update", round, &model,
         [&](ServerRound& view) { write(rules_.update(view, parameters_of(update)), update); });
  }

  void after_round(const RoundMetrics& metrics, const Parameters& model) override {
    call("after_round", metrics.round, rules_.after_round ? &model : nullptr, [&](ServerRound& view) {
      const bool ends =
          rules_.after_round &&
          rules_.after_round(view, numbers_in(record_for_strategy(metrics, is_private_run(options_))));
      saved_ = {to_bytes(state_), ends};
    });
    if (checks_settings_) warn_of_unread_settings(options_);
  }

  bool has_ended_run() const noexcept override { return saved_.has_ended_run; }
  void save(CheckpointWriter& writer) const override { saved_.save(writer); }
  void restore(const CheckpointReader& reader) override {
    saved_.restore(reader);
    state_ = from_bytes("checkpoint: the strategy's state", saved_.bytes);
  }

 private:
  // Calls a rule with random numbers that a replay repeats, and on one thread, so that sums have one order.
  template <class Rule>
  std::invoke_result_t<Rule, ServerRound&> call(const char* name, Round round, const Parameters* model,
                                                const Rule& rule) {
    if (at::get_num_threads() != 1) at::set_num_threads(1);
    const ThreadGenerator generator(
        Rng(options_.integer("run.seed"), Purpose::dropout, checksum_of(name), round).bits64());
    ServerRound view{options_, round, model != nullptr ? parameters_of(model->values) : at::Tensor(), state_,
                     [this](const at::Tensor& vector) { return by_name(vector); }};
    return run_users_code<StrategyError>(
        std::format("server.strategy = {}: {} in round {}", options_.text(kStrategyKey), name, round),
        [&] { return rule(view); });
  }

  at::Tensor parameters_of(std::span<const float> values) const {
    at::Tensor copy = at::empty({static_cast<std::int64_t>(layout_->parameter_count())}, at::kFloat);
    std::ranges::copy(values.first(layout_->parameter_count()), copy.data_ptr<float>());
    return copy;
  }

  void check_length(const at::Tensor& vector) const {
    TORCH_CHECK(
        vector.defined() && vector.dim() == 1 && std::cmp_equal(vector.numel(), layout_->parameter_count()),
        "expected a vector of the ", layout_->parameter_count(), " parameters");
  }

  void write(const at::Tensor& vector, std::span<float> values) const {
    check_length(vector);
    const at::Tensor floats = vector.detach().to(at::kCPU, at::kFloat).contiguous();
    TORCH_CHECK(floats.isfinite().all().item<bool>(), divergence(": its result is not finite"));
    std::copy_n(floats.data_ptr<float>(), floats.numel(), values.begin());
  }

  TensorMap by_name(const at::Tensor& vector) const {
    check_length(vector);
    TensorMap views;
    for (const TensorSpec& tensor : layout_->tensors()) {
      if (tensor.role != TensorRole::parameter) continue;
      views[tensor.name] =
          vector.narrow(0, static_cast<std::int64_t>(tensor.offset), static_cast<std::int64_t>(tensor.size))
              .view(tensor.shape);
    }
    return views;
  }

  const Options options_;
  const StrategyRules rules_;
  const std::shared_ptr<const ParameterLayout> layout_;
  const bool checks_settings_;
  TensorMap state_;
  StrategyState saved_;
};

}  // namespace

void add_strategy(const std::string& name, const StrategyRules& rules) {
  if (std::ranges::contains(split("plan,aggregate,update,plan_evaluation,extra,after_round,questions"), name))
    throw std::logic_error(name + ": server.strategy has this value for a strategy in Python");
  add_method(kStrategyKey,
             {.info = {name, "a strategy of this executable", "", {}},
              .make = rules,
              .parts = std::string(rules.plan ? "plan," : "") + (rules.aggregate ? "aggregate," : "") +
                       (rules.update ? "update," : "") + "after_round"});
}

std::shared_ptr<Strategy> make_added_strategy(const Options& options,
                                              std::shared_ptr<const ParameterLayout> layout,
                                              bool checks_settings) {
  const AddedMethod* const added = find_added(kStrategyKey, options.text(kStrategyKey));
  if (added == nullptr) return nullptr;
  return std::make_shared<AddedStrategy>(options, std::any_cast<StrategyRules>(added->make),
                                         std::move(layout), checks_settings);
}

}  // namespace gossamer
