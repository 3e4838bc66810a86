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
      has_velocity_(has_velocity) {}

Update ElasticTrainer::train(std::span<const float> centre, const TrainTask& task) {
  open_state(task, centre);
  TrainingState& state = *task.state;
  Update update{{{}, FloatBuffer(centre.size())}};
  subtract(state.at(Kept::model), centre, update.values);
  if (!on_request_) {
    work(task, update.values, alpha_);
    update.info = work_.info();
    return update;
  }
  FloatBuffer& pull = kept_vector(state, Kept::pull, centre.size(), task.client);
  const FloatBuffer& said = kept_vector(state, Kept::last_work, kSaid, task.client);
  std::ranges::fill(pull, 0.0F);
  add_scaled(pull, alpha_, update.values);
  std::ranges::copy(pull, update.values.begin());
  update.info.weight = static_cast<double>(task.examples->size());
  update.info.samples = static_cast<std::int64_t>(said[0]);
  update.info.train_loss = said[1];
  return update;
}

void ElasticTrainer::go_on(const TrainTask& task) {
  TrainingState& state = *task.state;
  work(task, state.at(Kept::pull), 1);
  const UpdateInfo info = work_.info();
  state[Kept::last_work] = {static_cast<float>(info.samples), static_cast<float>(info.train_loss)};
}

void ElasticTrainer::work(const TrainTask& task, std::span<const float> offset, float factor) {
  TrainingState& state = *task.state;
  Workspace& workspace = work_.workspace();
  const Workspace::Staged staged = workspace.stage(offset);
  const auto guard = work_.begin_at(state.at(Kept::model), task);
  const std::span<float> kept_velocity =
      has_velocity_
          ? kept_vector(state, Kept::velocity, work_.model().layout()->parameter_count(), task.client)
          : std::span<float>();
  const Floats velocity = workspace.place_to_change(kept_velocity);
  const std::int64_t steps = work_.steps();
  if (steps > 0) step(velocity);
  add_scaled(work_.weights(), -factor, workspace.place(staged));
  for (std::int64_t done = 1; done < steps; ++done) step(velocity);
  workspace.fetch(velocity, kept_velocity);
  std::ranges::copy(work_.end(), state.at(Kept::model).begin());
}

void ElasticTrainer::open_state(const TrainTask& task, std::span<const float> centre) const {
  if (task.state == nullptr) throw std::logic_error("elastic averaging needs the client's state");
  task.state->try_emplace(Kept::model, centre.begin(), centre.end());
  kept_vector(*task.state, Kept::model, centre.size(), task.client);
}

}  // namespace gossamer
