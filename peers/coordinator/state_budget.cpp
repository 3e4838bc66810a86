#include "peers/coordinator/state_budget.h"

#include <utility>

#include "compression/model_codec.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

constexpr const char* kAccountsSection = "state budget";
constexpr const char* kPlanSection = "state plan";

double take_surplus(double& account) { return account > 0 ? std::exchange(account, 0) : 0; }

bool pay(double& account, double cost) {
  if (account < 0 && cost > 0) return false;
  account -= cost;
  return true;
}

// A single peer exchanges nothing, so a share of that would allow nothing.
bool is_left_to_budget(const Options& options, const char* interval) {
  return !options.chosen(interval) && options.integer("data.clients") > 1;
}

}  // namespace

StateBudget::StateBudget(const Options& options, Costs costs, Round lead)
    : costs_(costs),
      lead_(lead),
      eval_every_(options.integer("run.eval_every")),
      schedule_(options),
      expects_many_bytes_(is_sync_sgd(options) ||
                          (!has_update_compressor(options) && !options.changed("compression.down"))),
      sends_copies_(sends_differences(options) && in_lockstep(options)),
      limits_evaluations_(is_left_to_budget(options, "run.eval_every")),
      limits_checkpoints_(is_left_to_budget(options, "server.checkpoint_every")) {}

void StateBudget::plan_after(Round version, std::optional<std::uint64_t> bytes) {
  if (bytes && !std::exchange(keeps_income_, false)) accounts_.income = static_cast<double>(*bytes) / 4;
  for (Round round = accounts_.first + std::ssize(plan_); round <= version + lead_; ++round)
    plan_ += plan_round(round);
  if (version <= accounts_.first) return;
  plan_.erase(0, static_cast<std::size_t>(version - std::exchange(accounts_.first, version)));
}

// Checkpoints get a third of the income, and each account passes on what it does not need.
char StateBudget::plan_round(Round round) {
  auto& [first, income, evaluations, checkpoints] = accounts_;
  if (income >= 0) {
    checkpoints += income / 3;
    evaluations += income - income / 3 + take_surplus(checkpoints);
  } else if (expects_many_bytes_) {
    evaluations = 0;  // the bytes of the run's last rounds, which nothing else uses, pay for these
  }
  const bool is_evaluated =
      round % eval_every_ == 0 && (!limits_evaluations_ || pay(evaluations, costs_.evaluation));
  checkpoints += take_surplus(evaluations);
  const bool is_saved =
      schedule_.due(round) && (!limits_checkpoints_ || pay(checkpoints, cost_of_checkpoint(is_evaluated)));
  spare_ += take_surplus(checkpoints);
  return is_saved ? kCheckpoint : is_evaluated ? kEvaluation : kNothing;
}

char StateBudget::plan_of(Round round) const {
  const auto index = static_cast<std::size_t>(round - accounts_.first);
  return index < plan_.size() ? plan_[index] : kNothing;
}

bool StateBudget::pay_for_extra_checkpoint(Round round) {
  return saves(round) || !limits_checkpoints_ || pay(spare_, cost_of_checkpoint(evaluates(round)));
}

void StateBudget::save(CheckpointWriter& writer) const {
  if (!limits_evaluations_ && !limits_checkpoints_) return;
  writer.add_pod(kAccountsSection, accounts_);
  writer.add_text(kPlanSection, plan_);
}

// A run that had no budget keeps its intervals.
void StateBudget::restore(const CheckpointReader& reader, Round version) {
  if (reader.has(kAccountsSection)) {
    accounts_ = reader.pod<Accounts>(kAccountsSection);
    plan_ = reader.text(kPlanSection);
    keeps_income_ = sends_copies_;
  } else {
    limits_evaluations_ = limits_checkpoints_ = false;
  }
  accounts_.first = version;
}

}  // namespace gossamer
