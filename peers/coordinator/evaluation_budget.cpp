#include "peers/coordinator/evaluation_budget.h"

#include <algorithm>
#include <utility>

#include "compression/model_codec.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

constexpr const char* kAccountsSection = "state budget";
constexpr const char* kPlanSection = "state plan";

}  // namespace

EvaluationBudget::EvaluationBudget(const Options& options, double cost, Round lead)
    : cost_(cost),
      lead_(lead),
      eval_every_(options.integer("run.eval_every")),
      expects_many_bytes_(is_sync_sgd(options) ||
                          (!has_update_compressor(options) && !options.changed("compression.down"))),
      sends_copies_(sends_differences(options) && in_lockstep(options)),
      // A single peer exchanges nothing, so a share of that would allow nothing.
      is_limited_(!options.chosen("run.eval_every") && options.integer("data.clients") > 1) {}

void EvaluationBudget::plan_after(Round version, std::optional<std::uint64_t> bytes) {
  if (bytes && !std::exchange(keeps_income_, false)) account_.income = static_cast<double>(*bytes) / 4;
  for (Round round = account_.first + std::ssize(plan_); round <= version + lead_; ++round)
    plan_ += plan_round(round);
  if (version <= account_.first) return;
  plan_.erase(0, static_cast<std::size_t>(version - std::exchange(account_.first, version)));
}

char EvaluationBudget::plan_round(Round round) {
  if (account_.income >= 0) {
    account_.balance = std::min(account_.balance, 0.0) + account_.income;
  } else if (expects_many_bytes_) {
    account_.balance = 0;  // the bytes of the run's last rounds, which nothing else uses, pay for these
  }
  if (round % eval_every_ != 0 || account_.balance < 0) return kNothing;
  account_.balance -= cost_;
  return kEvaluation;
}

bool EvaluationBudget::evaluates(Round round) const {
  const auto index = static_cast<std::size_t>(round - account_.first);
  return round % eval_every_ == 0 && (!is_limited_ || (index < plan_.size() && plan_[index] != kNothing));
}

void EvaluationBudget::save(CheckpointWriter& writer) const {
  if (!is_limited_) return;
  writer.add_pod(kAccountsSection, account_);
  writer.add_text(kPlanSection, plan_);
}

// A run that had no budget keeps its interval.
void EvaluationBudget::restore(const CheckpointReader& reader, Round version) {
  if (reader.has(kAccountsSection)) {
    account_ = reader.pod<Account>(kAccountsSection);
    plan_ = reader.text(kPlanSection);
    keeps_income_ = sends_copies_;
  } else {
    is_limited_ = false;
  }
  account_.first = version;
}

}  // namespace gossamer
