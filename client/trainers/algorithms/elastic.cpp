#include "client/trainers/algorithms/elastic.h"

#include <algorithm>
#include <stdexcept>

#include "client/trainers/foreign_state.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

constexpr std::size_t kSaid = 2;  // samples and loss of the last training

}  // namespace

ElasticTrainer::ElasticTrainer(const Options& options, std::unique_ptr<Model> model,
                               const std::string& method, bool has_velocity)
    : work_(options, std::move(model)),
      alpha_(static_cast<float>(elastic_alpha(options, method))),
      on_request_(options.text("sync.pull") == "on_request"),
      has_velocity_(has_velocity) {
  if (has_velocity_) more_.push_back(work_.model().layout()->parameter_count());
  if (on_request_) more_.insert(more_.end(), {work_.model().layout()->size(), kSaid});
}

Update ElasticTrainer::train(std::span<const float> centre, const TrainTask& task) {
  open_state(task, centre);
  TrainingState& state = *task.state;
  Update update{{{}, FloatBuffer(centre.size())}};
  subtract(state[0], centre, update.values);
  if (!on_request_) {
    work(task, update.values, alpha_);
    update.info = work_.info();
    return update;
  }
  FloatBuffer& pull = pull_of(state);
  std::ranges::fill(pull, 0.0F);
  add_scaled(pull, alpha_, update.values);
  std::ranges::copy(pull, update.values.begin());
  update.info.weight = static_cast<double>(task.examples->size());
  update.info.samples = static_cast<std::int64_t>(state.back()[0]);
  update.info.train_loss = state.back()[1];
  return update;
}

void ElasticTrainer::go_on(const TrainTask& task) {
  TrainingState& state = *task.state;
  work(task, pull_of(state), 1);
  const UpdateInfo info = work_.info();
  state.back() = {static_cast<float>(info.samples), static_cast<float>(info.train_loss)};
}

void ElasticTrainer::work(const TrainTask& task, std::span<const float> offset, float factor) {
  TrainingState& state = *task.state;
  Workspace& workspace = work_.workspace();
  const Workspace::Staged staged = workspace.stage(offset);
  const auto guard = work_.begin_at(state[0], task);
  const std::span<float> kept_velocity = has_velocity_ ? state[1] : std::span<float>();
  const Floats velocity = workspace.place_to_change(kept_velocity);
  const std::int64_t steps = work_.steps();
  if (steps > 0) step(velocity);
  add_scaled(work_.weights(), -factor, workspace.place(staged));
  for (std::int64_t done = 1; done < steps; ++done) step(velocity);
  workspace.fetch(velocity, kept_velocity);
  std::ranges::copy(work_.end(), state[0].begin());
}

void ElasticTrainer::open_state(const TrainTask& task, std::span<const float> centre) const {
  if (task.state == nullptr) throw std::logic_error("elastic averaging needs the client's state");
  TrainingState& state = *task.state;
  if (state.empty()) {
    state.emplace_back(centre.begin(), centre.end());
    for (const std::size_t size : more_) state.emplace_back(size, 0.0F);
  }
  bool fits = state.size() == 1 + more_.size() && state[0].size() == centre.size();
  for (std::size_t i = 0; fits && i < more_.size(); ++i) fits = state[1 + i].size() == more_[i];
  if (!fits) {
    throw ForeignState(task.client);
  }
}

}  // namespace gossamer
