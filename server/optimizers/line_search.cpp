#include "server/optimizers/line_search.h"

#include <algorithm>
#include <cmath>
#include <sstream>
#include <utility>

#include "core/checksum.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMostIdleRounds = 20;

SearchDirections directions_of(const Options& options) {
  if (options.text("algorithm.name") != "lbfgs") return SearchDirections::conjugate_gradient();
  return SearchDirections::lbfgs(static_cast<std::size_t>(options.integer("algorithm.lbfgs.memory")));
}

}  // namespace

double PooledLoss::gradient_max() const {
  double most = 0;
  for (const double value : gradient) most = std::max(most, std::abs(value));
  return most;
}

SearchGoal::SearchGoal(const Options& options)
    : tolerance_key("algorithm." + options.text("algorithm.name") + ".tolerance"),
      tolerance(options.real(tolerance_key)),
      rounds(options.integer("run.rounds")),
      population(options.integer("data.clients")) {}

std::string SearchGoal::end_message(SearchEnd end, double gradient_max, std::int64_t clients,
                                    Round round) const {
  if (end == SearchEnd::stalled)
    return describe_state("stalled", gradient_max, clients) +
           "; no step lowers the loss within the precision of float32, and standardised data may help";
  if (end != SearchEnd::none) return describe_state("converged", gradient_max, clients);
  if (round < rounds) return {};
  return describe_state("not converged", gradient_max, clients) +
         "; standardise the data, or resume with more run.rounds";
}

std::string SearchGoal::describe_state(const char* state, double gradient_max, std::int64_t clients) const {
  std::ostringstream text;
  text.precision(2);
  text << state;
  if (clients < population) text << " on the data of only " << clients << " of " << population << " clients";
  text << ": the largest element of the gradient is " << gradient_max << " (" << tolerance_key << " = "
       << shortest(tolerance) << ")";
  return text.str();
}

LineSearch::LineSearch(const Options& options, std::size_t parameters)
    : goal_(options), parameters_(parameters), directions_(directions_of(options)) {}

void LineSearch::begin(std::shared_ptr<const Parameters> model, PooledLoss origin,
                       std::span<const ClientId> clients) {
  point_ = model_ = std::move(model);
  origin_ = std::move(origin);
  clients_.assign(clients.begin(), clients.end());
  gradient_max_ = origin_.gradient_max();
  if (gradient_max_ <= goal_.tolerance) return finish_round(origin_);
  line_ = directions_.next_line(origin_.gradient);
  steps_.emplace(origin_.loss, line_.slope, line_.first_step, line_.flatness);
  propose_point();
}

void LineSearch::report_loss(const PooledLoss& there) {
  switch (steps_->report_trial(there.loss, inner_product(there.gradient, line_.direction))) {
    case StepSearch::Outcome::try_again:
      return propose_point();
    case StepSearch::Outcome::accepted:
      return accept_trial_point(there);
    case StepSearch::Outcome::failed:
      return finish_round_without_step();
  }
}

// Sets point_ to the next trial, shortening the step until it is finite: clients accept no other model.
void LineSearch::propose_point() {
  const auto trial = std::make_shared<Parameters>(*model_);
  point_ = trial;
  do {
    std::size_t i = 0;
    for (; i < parameters_; ++i) {
      const double value = static_cast<double>(model_->values[i]) + steps_->step() * line_.direction[i];
      if (!(std::abs(value) <= static_cast<double>(std::numeric_limits<float>::max()))) break;
      trial->values[i] = static_cast<float>(value);
    }
    if (i == parameters_) return;
  } while (steps_->report_trial(PooledLoss::kBeyondFloats, 0) != StepSearch::Outcome::failed);
  finish_round_without_step();
}

void LineSearch::accept_trial_point(const PooledLoss& there) {
  // Use the step as rounded to floats, since that step has changed the gradient.
  std::vector<double> step(parameters_), change(parameters_);
  for (std::size_t i = 0; i < parameters_; ++i) {
    step[i] = static_cast<double>(point_->values[i]) - static_cast<double>(model_->values[i]);
    change[i] = there.gradient[i] - origin_.gradient[i];
  }
  directions_.add_pair(std::move(step), std::move(change));
  finish_round(there);
}

// Keeps the model if no step is acceptable. The next round tries steepest descent, unless this one did.
void LineSearch::finish_round_without_step() {
  if (!directions_.has_pairs()) record_.end = SearchEnd::stalled;
  directions_.clear_pairs();
  point_ = model_;
  finish_round(origin_);
}

// Ends the round and checks for convergence. `result` is the pooled loss at the round's new model.
void LineSearch::finish_round(const PooledLoss& result) {
  steps_.reset();
  model_ = nullptr;
  gradient_max_ = result.gradient_max();
  const std::uint64_t clients = gossamer::checksum_of(std::as_bytes(std::span(clients_)));
  if (clients != record_.clients) record_ = {.clients = clients, .end = record_.end};
  const bool gains = result.loss < record_.least_loss || gradient_max_ < record_.least_gradient;
  record_.idle_rounds = gains ? 0 : record_.idle_rounds + 1;
  record_.least_loss = std::min(record_.least_loss, result.loss);
  record_.least_gradient = std::min(record_.least_gradient, gradient_max_);
  record_.interruptions = 0;
  if (record_.idle_rounds >= kMostIdleRounds) record_.end = SearchEnd::stalled;
  if (gradient_max_ <= goal_.tolerance)
    record_.end =
        std::ssize(clients_) < goal_.population ? SearchEnd::converged_on_fewer : SearchEnd::converged;
}

void LineSearch::save(CheckpointWriter& writer) const {
  writer.add_pod("line search", record_);
  directions_.save(writer);
}

void LineSearch::restore(const CheckpointReader& reader) {
  record_ = reader.pod<Record>("line search");
  directions_.restore(reader, parameters_);
}

std::size_t LineSearch::most_saved_bytes(const Options& options, std::size_t parameters) {
  constexpr std::size_t kSectionBytes = 256;  // a section's name and padding, or the whole Record
  return kSectionBytes + 2 * directions_of(options).memory() * (parameters * sizeof(double) + kSectionBytes);
}

}  // namespace gossamer
