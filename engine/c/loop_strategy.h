#pragma once

#include <string>
#include <vector>

#include "engine/c/request_queue.h"
#include "server/strategy/strategy.h"
#include "server/strategy/strategy_records.h"

namespace gossamer {

// Turns orders into a plan, and copies shared settings once. `clients` must be sorted. Throws CallError.
Strategy::Plan plan_from_orders(std::span<const gossamer_order> orders, std::span<const ClientId> clients,
                                std::uint64_t most_bytes);

// A strategy whose decisions are the loop's answers. Made on the loop's thread, and then used by the run's.
class LoopStrategy final : public Strategy {
 public:
  // `queue` must outlive this. The other arguments are those of gossamer_strategy(). Throws CallError.
  LoopStrategy(RequestQueue& queue, std::uint32_t parts, LoopTensors extras);

  // Returns the value for server.strategy.
  std::string setting() const;
  const std::vector<TensorSpec>& extras() const noexcept { return extras_; }
  void set_run(const Options& options, const ParameterLayout& layout);

  Parts parts() const noexcept override { return parts_; }
  Plan plan(Round round, std::span<const ClientId> clients) override {
    return ask_plan(GOSSAMER_PLAN, round, clients);
  }
  Plan plan_evaluation(Round round, std::span<const ClientId> clients) override {
    return ask_plan(GOSSAMER_PLAN_EVALUATION, round, clients);
  }
  FloatBuffer aggregate(Round round, const Parameters& model, std::span<const Reply> replies,
                        const ReadReply& read) override;
  void update(Round round, const Parameters& model, std::span<float> update,
              std::optional<Totals> totals) override;
  void after_round(const RoundMetrics& metrics, const Parameters& model) override;
  bool has_ended_run() const noexcept override { return state_.has_ended_run; }
  void save(CheckpointWriter& writer) const override { state_.save(writer); }
  void restore(const CheckpointReader& reader) override;

 private:
  Plan ask_plan(gossamer_task task, Round round, std::span<const ClientId> clients);
  void call_strategy(LoopRequest request, const StrategyCall& call);

  RequestQueue& queue_;
  Parts parts_;
  std::vector<TensorSpec> extras_;
  std::uint64_t most_settings_bytes_ = 0;
  StrategyState state_;
  bool is_private_ = false;
};

}  // namespace gossamer
