#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <sstream>
#include <utility>

#include "core/byte_source.h"
#include "core/checksum.h"
#include "core/text.h"
#include "server/optimizers/search_directions.h"
#include "server/optimizers/step_search.h"
#include "server/phases/registry.h"
#include "server/server.h"

namespace gossamer {
namespace {

constexpr double kBeyondFloats = std::numeric_limits<double>::infinity();

// The weighted mean of clients' losses and gradients. In double precision, since near the minimum the
// clients' gradients cancel.
struct PooledLoss {
  double loss = 0;
  std::vector<double> gradient;
  double weight = 0;

  // Requires a payload of plain floats, at least one per parameter.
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
  void finish() {
    loss /= weight;
    for (double& value : gradient) value /= weight;
  }
  double gradient_max() const {
    double most = 0;
    for (const double value : gradient) most = std::max(most, std::abs(value));
    return most;
  }
};

class LineSearchPhase final : public RoundPhase {
 public:
  LineSearchPhase(const Options& options, std::size_t parameters)
      : tolerance_key_("algorithm." + options.text("algorithm.name") + ".tolerance"),
        tolerance_(options.real(tolerance_key_)),
        patience_s_(options.real("cohort.deadline_s")),
        rounds_(options.integer("run.rounds")),
        population_(options.integer("data.clients")),
        uniform_weights_(options.text("server.weighting") == "uniform"),
        parameters_(parameters),
        directions_(
            options.text("algorithm.name") == "lbfgs"
                ? SearchDirections::lbfgs(static_cast<std::size_t>(options.integer("algorithm.lbfgs.memory")))
                : SearchDirections::conjugate_gradient()) {}

  Moment moment() const override { return Moment::settle; }

  void open_round() override {
    clients_.clear();
    weights_.clear();
    origin_ = {0, std::vector<double>(parameters_)};
    search_.reset();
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
    if (!search_ && !begin_search(view)) return {};
    trial_ = point_at(search_->step(), *view.next_model);
    // No client accepts a model that is not finite.
    while (!all_finite(std::as_bytes(std::span(trial_->values)))) {
      if (search_->hear(kBeyondFloats, 0) == StepSearch::Outcome::failed) {
        stay(view);
        return {};
      }
      trial_ = point_at(search_->step(), *view.next_model);
    }
    ++*view.metrics.exchanges;
    return {.task = WorkTerms::kTrial,
            .questions = {Question{view.server.encode(trial_), clients_, trial_}},
            .patience_s = patience_s_,
            .width = trial_->values.size(),
            .needs_all = true};
  }

  Verdict close(const Answers& answers, RoundView& view) override {
    PooledLoss there{0, std::vector<double>(parameters_)};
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
    return judge(std::move(there), is_finite, view);
  }

  Verdict close_sum(const AnswerSum& sum, RoundView& view) override {
    PooledLoss there{0, std::vector<double>(parameters_)};
    const bool is_finite = sum.pooled.content.payload.size() > 0;
    if (is_finite) there.add(sum.pooled, 1);
    return judge(std::move(there), is_finite, view);
  }
  Verdict miss_sum(bool, RoundView& view) override { return interrupt(view); }

  std::optional<std::string> ends_run() const override {
    if (record_.end == kGoesOn) return std::nullopt;
    if (record_.end == kStalled) return "stalled";
    return record_.end == kConverged ? "converged" : "converged_on_fewer_clients";
  }

  void save(CheckpointWriter& writer) const override {
    writer.add_pod("line search", record_);
    directions_.save(writer);
  }
  void restore(const CheckpointReader& reader) override {
    record_ = reader.pod<Record>("line search");
    directions_.restore(reader, parameters_);
  }

 private:
  static constexpr std::int64_t kGoesOn = 0, kConverged = 1, kConvergedOnFewer = 2, kStalled = 3;
  static constexpr std::int64_t kMostIdleRounds = 20, kMostInterruptions = 10;

  // It changes only when a round's search is over, so a checkpoint inside a round has that of its model.
  struct Record {
    std::uint64_t clients = 0;  // a checksum of those to whom the next three belong
    double least_loss = kBeyondFloats, least_gradient = kBeyondFloats;
    std::int64_t idle_rounds = 0;    // since either was lowered
    std::int64_t interruptions = 0;  // rounds in a row
    std::int64_t end = kGoesOn;
  };

  // Returns false if the model needs no step.
  bool begin_search(RoundView& view) {
    view.next_model = view.server.model();  // gradients are no step, whatever comes of the search
    view.metrics.exchanges = 1;
    if (clients_.empty()) return false;
    origin_.finish();
    view.metrics.gradient_max = origin_.gradient_max();
    if (origin_.gradient_max() <= tolerance_) {
      conclude(origin_, view);
      return false;
    }
    line_ = directions_.line(origin_.gradient);
    search_.emplace(origin_.loss, line_.slope, line_.first_step, line_.flatness);
    return true;
  }

  Verdict judge(PooledLoss there, bool is_finite, RoundView& view) {
    if (is_finite) there.finish();
    const auto outcome =
        search_->hear(is_finite ? there.loss : kBeyondFloats, inner_product(there.gradient, line_.direction));
    if (outcome == StepSearch::Outcome::try_again) return Verdict::again;
    if (outcome == StepSearch::Outcome::accepted) {
      move_to(there, view);
    } else {
      stay(view);
    }
    return Verdict::next;
  }

  std::shared_ptr<const Parameters> point_at(double step, const Parameters& from) const {
    auto point = std::make_shared<Parameters>(from);
    for (std::size_t i = 0; i < parameters_; ++i) {
      const double value = static_cast<double>(from.values[i]) + step * line_.direction[i];
      const bool fits = std::abs(value) <= static_cast<double>(std::numeric_limits<float>::max());
      point->values[i] = fits ? static_cast<float>(value) : std::numeric_limits<float>::infinity();
    }
    return point;
  }

  void move_to(const PooledLoss& there, RoundView& view) {
    // The step as rounded to floats is the one that has changed the gradient.
    std::vector<double> step(parameters_), change(parameters_);
    for (std::size_t i = 0; i < parameters_; ++i) {
      step[i] = static_cast<double>(trial_->values[i]) - static_cast<double>(view.next_model->values[i]);
      change[i] = there.gradient[i] - origin_.gradient[i];
    }
    directions_.remember(std::move(step), std::move(change));
    view.next_model = trial_;
    conclude(there, view);
  }

  // No step along the line is acceptable. The next round tries steepest descent, unless this one did.
  void stay(RoundView& view) {
    if (!directions_.remembers()) record_.end = kStalled;
    directions_.forget();
    conclude(origin_, view);
  }

  // Losses of different clients cannot be compared, so the search is dropped. The next round begins anew with
  // those who are there.
  Verdict interrupt(ClientId client, const std::string& fault, RoundView& view) {
    view.note = "client " + std::to_string(client) + ' ' + fault + " in the line search";
    return interrupt(view);
  }
  Verdict interrupt(RoundView& view) {
    if (++record_.interruptions >= kMostInterruptions) {
      view.note +=
          ", and " + std::to_string(kMostInterruptions) + " rounds in a row have ended without a step";
      return Verdict::fail;
    }
    view.note += view.round < rounds_ ? "; the model stays" : "; " + account(origin_, "not converged");
    return Verdict::give_up;
  }

  // `result`: at the round's new model.
  void conclude(const PooledLoss& result, RoundView& view) {
    const double gradient = result.gradient_max();
    view.metrics.gradient_max = gradient;
    const std::uint64_t clients = gossamer::checksum_of(std::as_bytes(std::span(clients_)));
    if (clients != record_.clients) record_ = {.clients = clients, .end = record_.end};
    const bool gains = result.loss < record_.least_loss || gradient < record_.least_gradient;
    record_.idle_rounds = gains ? 0 : record_.idle_rounds + 1;
    record_.least_loss = std::min(record_.least_loss, result.loss);
    record_.least_gradient = std::min(record_.least_gradient, gradient);
    record_.interruptions = 0;
    if (record_.idle_rounds >= kMostIdleRounds) record_.end = kStalled;

    if (gradient <= tolerance_) {
      record_.end = std::ssize(clients_) < population_ ? kConvergedOnFewer : kConverged;
      view.note = account(result, "converged");
    } else if (record_.end == kStalled) {
      view.note = account(result, "stalled") +
                  "; no step lowers the loss within the precision of float32, and standardised data may help";
    } else if (view.round >= rounds_) {
      view.note = account(result, "not converged") + "; standardise the data, or resume with more run.rounds";
    }
  }

  std::string account(const PooledLoss& result, const char* state) const {
    std::ostringstream text;
    text.precision(2);
    text << state;
    if (std::ssize(clients_) < population_)
      text << " on the data of only " << clients_.size() << " of " << population_ << " clients";
    text << ": the largest element of the gradient is " << result.gradient_max() << " (" << tolerance_key_
         << " = " << shortest(tolerance_) << ")";
    return text.str();
  }

  const std::string tolerance_key_;
  const double tolerance_;
  const Seconds patience_s_;
  const Round rounds_;
  const std::int64_t population_;
  const bool uniform_weights_;
  const std::size_t parameters_;
  SearchDirections directions_;
  Record record_;

  // The open round.
  std::vector<ClientId> clients_;  // whose updates count, ascending
  std::vector<double> weights_;
  PooledLoss origin_;
  SearchLine line_;
  std::optional<StepSearch> search_;
  std::shared_ptr<const Parameters> trial_;
};

}  // namespace

std::unique_ptr<RoundPhase> make_line_search_phase(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<LineSearchPhase>(options, layout.parameter_count());
}

}  // namespace gossamer
