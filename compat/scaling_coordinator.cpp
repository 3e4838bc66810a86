#include "compat/scaling_coordinator.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace gossamer {

ScalingCoordinator::ScalingCoordinator(std::size_t features, std::vector<float> scale,
                                       std::unique_ptr<Coordinator> trains)
    : WrappingCoordinator(std::move(trains)), features_(features), scale_(std::move(scale)) {}

Actions ScalingCoordinator::handle(Event event, Seconds now) {
  if (phase_.is_open()) {
    Actions again = phase_.ask_again(event, now);
    if (!phase_.hear(event, now)) deferred_events_.push_back(std::move(event));
    return phase_.is_over() ? end_phase(now) : again;
  }
  if (const auto* joined = std::get_if<Joined>(&event)) {
    clients_with_scale_.erase(joined->client);
    if (joined->has_scale) clients_with_scale_.insert(joined->client);
  }
  if (const auto* arrived = std::get_if<Arrived>(&event)) {
    const auto answer = arrived->update.info.notes.get<AnswerNote>();
    if (answer && (answer->task == WorkTerms::kMeasure || answer->task == WorkTerms::kScale))
      return {};  // drop a late answer
  }
  // Take over the events that the wrapped coordinator held back, so that each passes through this handle(),
  // as it does when roll_call() is replayed.
  std::vector<Event> held;
  if (std::holds_alternative<Committed>(event)) held = trains_->take_held_events();
  Actions actions = hold_unscaled_work(trains_->handle(std::move(event), now), now);
  for (Event& next : held) std::ranges::move(handle(std::move(next), now), std::back_inserter(actions));
  return actions;
}

std::vector<Event> ScalingCoordinator::roll_call() const {
  std::vector<Event> roll = trains_->roll_call();
  for (Event& event : roll) {
    if (std::holds_alternative<Begin>(event)) break;  // after Begin come only held events
    if (auto* joined = std::get_if<Joined>(&event))
      joined->has_scale = clients_with_scale_.contains(joined->client);
  }
  std::ranges::copy(deferred_events_, std::back_inserter(roll));
  return roll;
}

Actions ScalingCoordinator::hold_unscaled_work(Actions actions, Seconds now) {
  if (!scale_.empty() && !std::exchange(announced_, true)) actions.insert(actions.begin(), Scaled{scale_});
  const bool all_know = std::ranges::all_of(actions, [&](const Action& action) {
    const auto* send = std::get_if<SendModel>(&action);
    return send == nullptr || std::ranges::all_of(send->clients, [&](ClientId client) {
             return clients_with_scale_.contains(client);
           });
  });
  if (all_know) return actions;
  held_ = std::move(actions);
  since_ = now;
  if (scale_.empty()) return ask_clients(WorkTerms::kMeasure, {}, now);
  return ask_clients(WorkTerms::kScale, brief_of_scale(scale_).content, now);
}

// Polls the connected clients that do not know the scale yet.
Actions ScalingCoordinator::ask_clients(std::int64_t task, Compressed content, Seconds now) {
  asked_.clear();
  const ClientId first = children().first;
  for (ClientId client = first; client < first + population(); ++client) {
    if (is_present(client) && !clients_with_scale_.contains(client)) asked_.insert(client);
  }
  phase_.open(progress().round, task, asked_);
  if (asked_.empty()) return end_phase(now);
  return {phase_.ask({asked_.begin(), asked_.end()}, std::move(content), now)};
}

Actions ScalingCoordinator::end_phase(Seconds now) {
  const bool measured = scale_.empty();
  auto [answers, actions] = phase_.close();
  if (measured) {
    scale_ = pooled_scale(answers, features_, actions);
    if (!scale_.empty()) {
      announced_ = true;
      actions.emplace_back(Scaled{scale_});
      std::ranges::move(ask_clients(WorkTerms::kScale, brief_of_scale(scale_).content, now),
                        std::back_inserter(actions));
      return std::move(actions);
    }
  }
  clients_with_scale_.insert(asked_.begin(), asked_.end());
  std::ranges::move(release_held_work(now), std::back_inserter(actions));
  return std::move(actions);
}

Actions ScalingCoordinator::release_held_work(Seconds now) {
  Actions actions = std::exchange(held_, {});
  if (scale_.empty()) {
    actions.clear();
    for (Event& held : std::exchange(deferred_events_, {}))
      std::ranges::move(trains_->handle(std::move(held), now), std::back_inserter(actions));
    actions.emplace_back(Finish{false, kNoFeatureSums});
    return actions;
  }
  // Shift the held work's times, since it begins only now.
  for (Action& action : actions) {
    auto* send = std::get_if<SendModel>(&action);
    if (send == nullptr) continue;
    send->since += now - since_;
    if (send->deadline) *send->deadline += now - since_;
  }
  for (Event& held : std::exchange(deferred_events_, {}))
    std::ranges::move(handle(std::move(held), now), std::back_inserter(actions));
  return actions;
}

void ScalingCoordinator::save(CheckpointWriter& writer) {
  trains_->save(writer);
  writer.add_floats(kScaleSection, scale_);
}

void ScalingCoordinator::restore(const CheckpointReader& reader) {
  trains_->restore(reader);
  scale_ = saved_scale(reader, features_);
}

std::unique_ptr<Coordinator> with_scaling(const Options& options, std::size_t features,
                                          std::vector<float> scale, std::unique_ptr<Coordinator> trains) {
  if (options.raw("data.standardize") != "shared") return trains;
  return std::make_unique<ScalingCoordinator>(features, std::move(scale), std::move(trains));
}

}  // namespace gossamer
