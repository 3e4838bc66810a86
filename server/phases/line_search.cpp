#include "server/optimizers/line_search.h"

#include <cstring>
#include <utility>

#include "core/byte_source.h"
#include "server/phases/registry.h"
#include "server/server.h"

namespace gossamer {
namespace {

struct LossSum {
  double loss = 0;
  std::vector<double> gradient;
  double weight = 0;

  // Adds an update with the weight `more`. Requires a payload of plain floats, at least one per parameter.
  void add(const CompressedUpdate& update, double more) {
    weight += more;
    loss += more * update.info.train_loss;
    const SharedBytes payload = in_memory(update.content.payload);
    for (std::size_t i = 0; i < gradient.size(); ++i) {
      float descent = 0;
      std::memcpy(&descent, payload.bytes.data() + i * sizeof descent, sizeof descent);
      gradient[i] -= more * static_cast<double>(descent);
    }
  }
  PooledLoss take_mean() {
    for (double& value : gradient) value /= weight;
    return {loss / weight, std::move(gradient)};
  }
};

class LineSearchPhase final : public RoundPhase {
 public:
  LineSearchPhase(const Options& options, std::size_t parameters)
      : patience_s_(options.real("cohort.deadline_s")),
        uniform_weights_(options.text("server.weighting") == "uniform"),
        parameters_(parameters),
        search_(options, parameters) {}

  Moment moment() const override { return Moment::settle; }

  void open_round() override {
    clients_.clear();
    weights_.clear();
    origin_ = {0, std::vector<double>(parameters_)};
    has_begun_ = false;
  }

  void observe(const CompressedUpdate& update) override {
    clients_.push_back(update.info.client);
    weights_.push_back(uniform_weights_ ? 1 : update.info.weight);
    origin_.add(update, weights_.back());
  }

  void observe_sum(const AnswerSum& sum) override {
    clients_ = sum.clients;
    origin_.add(sum.pooled, 1);
  }

  Poll ask(RoundView& view) override {
    if (!std::exchange(has_begun_, true) && !begin_search(view)) return {};
    const auto& trial = search_.point();
    ++*view.metrics.exchanges;
    return {.task = WorkTerms::kTrial,
            .questions = {Question{view.server.encode(trial), clients_, trial}},
            .patience_s = patience_s_,
            .width = trial->values.size(),
            .needs_all = true};
  }

  Verdict close(const Answers& answers, RoundView& view) override {
    LossSum there{0, std::vector<double>(parameters_)};
    bool is_finite = true;
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      const auto answer = answers.find(clients_[i]);
      if (answer == answers.end()) return interrupt(clients_[i], "did not answer", view);
      if (answer->second.content.payload.size() == 0) {
        is_finite = false;
      } else if (const auto valid = view.server.check(answer->second.content); valid) {
        there.add(answer->second, weights_[i]);
      } else {
        view.actions.emplace_back(Refuse{clients_[i], view.round, valid.fault().reason});
        return interrupt(clients_[i], "gave an invalid answer", view);
      }
    }
    return judge_trial(std::move(there), is_finite, view);
  }

  Verdict close_sum(const AnswerSum& sum, RoundView& view) override {
    LossSum there{0, std::vector<double>(parameters_)};
    const bool is_finite = sum.pooled.content.payload.size() > 0;
    if (is_finite) there.add(sum.pooled, 1);
    return judge_trial(std::move(there), is_finite, view);
  }
  Verdict handle_failed_sum(bool, RoundView& view) override { return interrupt(view); }

  std::optional<std::string> ends_run() const override {
    if (search_.end() == SearchEnd::none) return std::nullopt;
    return name_of(search_.end());
  }

  void save(CheckpointWriter& writer) const override { search_.save(writer); }
  void restore(const CheckpointReader& reader) override { search_.restore(reader); }

 private:
  // Starts the round's line search. Returns false if the model needs no step.
  bool begin_search(RoundView& view) {
    view.next_model = view.server.model();  // the gradients must never be applied as a step
    view.metrics.exchanges = 1;
    if (clients_.empty()) return false;
    search_.begin(view.next_model, origin_.take_mean(), clients_);
    return has_next_trial(view);
  }

  Verdict judge_trial(LossSum there, bool is_finite, RoundView& view) {
    search_.report_loss(is_finite ? there.take_mean() : PooledLoss{PooledLoss::kBeyondFloats, {}});
    return has_next_trial(view) ? Verdict::again : Verdict::next;
  }

  bool has_next_trial(RoundView& view) const {
    view.metrics.gradient_max = search_.gradient_max();
    if (search_.is_open()) return true;
    view.next_model = search_.point();
    auto note =
        search_.goal().end_message(search_.end(), search_.gradient_max(), std::ssize(clients_), view.round);
    if (!note.empty()) view.note = std::move(note);
    return false;
  }

  // Drops the search, since losses over different clients cannot be compared. The next round starts again
  // with the connected clients.
  Verdict interrupt(ClientId client, const std::string& fault, RoundView& view) {
    view.note = "client " + std::to_string(client) + ' ' + fault + " in the line search";
    return interrupt(view);
  }
  Verdict interrupt(RoundView& view) {
    if (search_.interrupt()) {
      view.note += ", and " + std::to_string(LineSearch::kMostInterruptions) +
                   " rounds in a row have ended without a step";
      return Verdict::fail;
    }
    const SearchGoal& goal = search_.goal();
    view.note +=
        view.round < goal.rounds
            ? "; the model stays"
            : "; " + goal.describe_state("not converged", search_.gradient_max(), std::ssize(clients_));
    return Verdict::give_up;
  }

  const Seconds patience_s_;
  const bool uniform_weights_;
  const std::size_t parameters_;
  LineSearch search_;

  // The state of the open round.
  std::vector<ClientId> clients_;  // the clients whose updates count, ascending
  std::vector<double> weights_;
  LossSum origin_;
  bool has_begun_ = false;
};

}  // namespace

std::unique_ptr<RoundPhase> make_line_search_phase(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<LineSearchPhase>(options, layout.parameter_count());
}

}  // namespace gossamer
