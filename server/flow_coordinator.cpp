#include "server/flow_coordinator.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/error.h"
#include "core/rng.h"
#include "core/settings/emulated_devices.h"
#include "server/phases/append.h"
#include "server/staleness/value_staleness.h"
#include "server/terms/model_round.h"

namespace gossamer {
namespace {

constexpr std::uint32_t kNoTask = UINT32_MAX;
constexpr const char* kWarmsUpByVersions = "warms up by versions";
constexpr const char* kAppliedBeforeTasks = "examples before tasks";

}  // namespace

FlowCoordinator::FlowCoordinator(const Options& options, std::shared_ptr<const Parameters> initial,
                                 Children children)
    : ServerCoordinator(options, std::move(initial), children),
      staleness_weight_(staleness_weights().make(options)),
      draws_as_simulated_(emulates_devices(options)),
      everybody_works_(sync_->everybody_works()),
      on_request_(options.text("sync.pull") == "on_request"),
      // Under ssp each client does every round of the run, so its own count is the run's.
      tells_round_(!everybody_works_ && needs_model_round(options)),
      only_dgc_counts_(tells_round_ && !has_rate_schedule(options)),
      value_staleness_(children.are_aggregators ? nullptr : make_value_staleness(options)),
      task_index_(static_cast<std::size_t>(population()), kNoTask),
      clocks_(static_cast<std::size_t>(population())) {
  if (weighs_by_examples(options)) by_examples_.emplace(options);
  open_round();
}

Actions FlowCoordinator::hear(const Joined& event, Seconds now) {
  const ClientId client = event.client;
  at_commit_ = at_commit_ && !running_;
  if (members_.join(client)) {
    // Who was away goes on with those who are furthest behind.
    if (running_ && !laps_.empty()) clock_of(client) = std::max(clock_of(client), laps_.first());
    count_lap(clock_of(client), +1);
    if (auto task = shelved_.extract(client); task && event.busy_with > 0)
      add_task(client) = std::move(task.mapped());
    if (!on_request_ && task_of(client) == nullptr) idle_.push_back(client);
  } else if (on_request_) {
    return {};  // it asks for what it needs
  } else if (running_ && task_of(client) != nullptr) {
    // It has lost its work, though nobody has noticed that it was gone.
    Actions actions;
    give(client, now, actions);
    return actions;
  }
  if (running_) return start_work(now);
  return members_.complete() ? begin(now) : Actions{};
}

Actions FlowCoordinator::hear(const Begin&, Seconds now) {
  if (std::exchange(running_, true)) return {};
  if (draws_as_simulated_) std::ranges::sort(idle_);
  if (!standing_.empty()) idle_ = std::move(standing_);
  shelved_.clear();
  Actions actions;
  // A resumed run takes up the work that was under way, in the order in which it was given out.
  std::ranges::sort(tasks_, {}, &Task::order);
  for (std::size_t i = 0; i < tasks_.size(); ++i)
    task_index_[members_.index_of(tasks_[i].client)] = static_cast<std::uint32_t>(i);
  for (std::size_t i = 0, count = tasks_.size(); i < count; ++i) give(tasks_[i].client, now, actions);
  append(actions, start_work(now));
  return actions;
}

Actions FlowCoordinator::hear(const Left& event, Seconds now) {
  const auto& [client, reason] = event;
  if (!members_.leave(client, reason)) return {};
  at_commit_ = false;
  count_lap(clock_of(client), -1);
  std::erase(idle_, client);
  if (remove_task(client)) {
    server_.forget(client);
    ++metrics_.dropped;
    ++progress_.lost;
  }
  return running_ ? start_work(now) : Actions{};
}

Actions FlowCoordinator::hear(const Dropped& event, Seconds now) {
  const auto [client, round] = event;
  if (task_of(client) == nullptr || round != clock_of(client) + 1) return {};
  at_commit_ = false;
  ++metrics_.dropped;
  server_.forget(client);
  // It is not asked for the same work again, so that others do not wait for it for ever.
  end_task(client);
  return start_work(now);
}

Actions FlowCoordinator::hear(Arrived&& event, Seconds now) {
  const CompressedUpdate& update = event.update;
  const ClientId client = update.info.client;
  Task* const found = task_of(client);
  if (found == nullptr || update.info.round != clock_of(client) + 1) {
    // A duplicate changes nothing; anything else was not asked for.
    if (update.info.round > clock_of(client)) ++metrics_.rejected;
    return {};
  }
  at_commit_ = false;
  const Task task = std::move(*found);
  const Round staleness = model_version_ - task.version;
  ExampleWeights::Weighed weighed{1, staleness};
  const auto receive = [&]() -> Result<std::monostate> {
    if (by_examples_) {
      if (update.info.weight <= 0) return malformed(kWithoutWeight);
      progress_.workers = members_.present();
      weighed = by_examples_->weigh(client, update.info.weight, task.applied, sync_->denominator(progress_));
    }
    const double weight = weighed.weight * staleness_weight_->of(weighed.staleness);
    return value_staleness_ ? value_staleness_->pass_to(server_, update, weight, *task.base)
                            : server_.receive_stale(update, weight, *task.base);
  };
  if (const auto received = receive()) {
    if (by_examples_) by_examples_->add(client, weighed.weight);
    ++progress_.arrived;
    ++progress_.pending;
    count_update(update.info, staleness);
  } else {
    refuse(update.info, received.fault().reason);
  }
  Actions actions = refusals();
  if (sync_->apply(progress_)) commit_pending();
  end_task(client);
  if (auto commit = advance(now)) {
    actions.emplace_back(std::move(*commit));
  } else {
    append(actions, start_work(now));
  }
  return actions;
}

void FlowCoordinator::commit_pending() {
  progress_.workers = members_.present();
  if (by_examples_) server_.count_next_step_as(by_examples_->commit());
  server_.commit(sync_->denominator(progress_));
  if (value_staleness_) value_staleness_->commit();
  ++model_version_;
  // The round goes on if the run has had too few examples for it.
  const bool counts = rounds_of(by_examples_ ? by_examples_->applied() : 0, progress_.round) == progress_.round;
  if (counts) progress_.applied += progress_.pending;
  progress_.pending = 0;
}

Round FlowCoordinator::rounds_of(double applied, Round versions) const {
  return by_examples_ ? by_examples_->rounds_of(applied, versions) : versions;
}

Actions FlowCoordinator::hear(const Deadline& event, Seconds now) {
  return running_ && event.token < 0 ? start_work(now) : Actions{};
}

Actions FlowCoordinator::hear(const Ready& event, Seconds now) {
  const ClientId client = event.client;
  if (!on_request_ || !members_.is_present(client)) return {};
  if (task_of(client) != nullptr) {
    // It has lost the answer to its last request.
    Actions actions;
    give(client, now, actions);
    return actions;
  }
  if (std::ranges::find(idle_, client) == idle_.end()) idle_.push_back(client);
  return running_ ? start_work(now) : Actions{};
}

// Central noise needs rounds in lockstep.
Actions FlowCoordinator::hear(const Keyed&, Seconds) { return {}; }

std::vector<Event> FlowCoordinator::roll_call() const {
  if (!on_request_) return Coordinator::roll_call();
  // Idle clients come first and in their order, since work begins when the last client has joined.
  std::vector<Event> roll;
  std::vector<bool> is_idle(clocks_.size());
  for (const ClientId client : idle_) {
    roll.emplace_back(Joined{client});
    roll.emplace_back(Ready{client});
    is_idle[members_.index_of(client)] = true;
  }
  for (const ClientId client : present()) {
    const std::size_t index = members_.index_of(client);
    if (!is_idle[index])
      roll.emplace_back(Joined{client, task_index_[index] == kNoTask ? 0 : clocks_[index] + 1});
  }
  roll.emplace_back(Begin{});
  return roll;
}

Actions FlowCoordinator::go_on(Seconds now) {
  at_commit_ = version_ >= rounds_;
  return start_work(now);
}

Actions FlowCoordinator::start_work(Seconds now) {
  if (version_ >= rounds_) return finish(true, "rounds");
  // Where the slowest has left, the others may be further than the run's round.
  if (auto commit = advance(now)) return {std::move(*commit)};
  if (members_.present() < min_size_) return finish(false, members_.too_few(min_size_));
  Actions actions;
  if (everybody_works_) {
    waiting_.swap(idle_);
    idle_.clear();
    for (const ClientId client : waiting_) {
      const Round clock = clock_of(client);
      if (clock < rounds_ && sync_->may_start(progress_, clock)) {
        give(client, now, actions);
      } else {
        idle_.push_back(client);
      }
    }
  } else {
    // Stalled clients keep their tasks, but others take their places.
    const std::int64_t places =
        cohort_size_ + std::ranges::count_if(stalled_, [&](ClientId client) { return task_of(client) != nullptr; });
    waiting_.clear();
    while (std::ssize(tasks_) < places && !idle_.empty()) {
      const ClientId client = draw_idle();
      stalled_.contains(client) ? waiting_.push_back(client) : give(client, now, actions);
    }
    idle_.insert(idle_.end(), waiting_.begin(), waiting_.end());
  }
  return actions;
}

std::optional<Commit> FlowCoordinator::advance(Seconds now) {
  progress_.slowest = laps_.empty() ? 0 : laps_.first();
  progress_.workers = members_.present();
  if (members_.present() == 0 || !sync_->ready(progress_)) return std::nullopt;
  at_commit_ = true;
  Commit commit = close_round(now);
  const Progress before = progress_;
  progress_ = {};
  progress_.pending = before.pending;
  progress_.started = before.started;
  progress_.slowest = before.slowest;
  progress_.workers = before.workers;
  open_round();
  return commit;
}

void FlowCoordinator::give(ClientId client, Seconds now, Actions& actions) {
  Task* const given = task_of(client);
  const bool again = given != nullptr;
  Task& task = again ? *given : add_task(client);
  if (!again)
    task = {client, model_version_, server_.model(), given_++, now, by_examples_ ? by_examples_->applied() : 0};
  if (value_staleness_) value_staleness_->watch(task.base);
  if (encoded_ != task.base) {
    encoded_ = task.base;
    broadcast_ = server_.encode(encoded_);
  }
  progress_.started = static_cast<std::int64_t>(tasks_.size());
  actions.emplace_back(SendModel{clock_of(client) + 1,
                                 {client},
                                 broadcast_,
                                 std::nullopt,
                                 task.since,
                                 again,
                                 WorkTerms{.model_round = model_round_of(task)}});
}

Round FlowCoordinator::model_round_of(const Task& task) {
  if (!tells_round_) return 0;
  return keeps_released_warmup_ ? clock_of(task.client) + 2 : rounds_of(task.applied, task.version) + 1;
}

ClientId FlowCoordinator::draw_idle() {
  if (idle_.size() > 1) {
    Rng rng(seed_, Purpose::cohort, static_cast<std::uint64_t>(members_.at(0)), given_);
    std::swap(idle_[static_cast<std::size_t>(rng.below(idle_.size()))], idle_.back());
  }
  const ClientId client = idle_.back();
  idle_.pop_back();
  return client;
}

FlowCoordinator::Task* FlowCoordinator::task_of(ClientId client) {
  const std::uint32_t index = task_index_[members_.index_of(client)];
  return index == kNoTask ? nullptr : &tasks_[index];
}

FlowCoordinator::Task& FlowCoordinator::add_task(ClientId client) {
  task_index_[members_.index_of(client)] = static_cast<std::uint32_t>(tasks_.size());
  if (by_examples_) by_examples_->begin_work(client);
  return tasks_.emplace_back();
}

bool FlowCoordinator::remove_task(ClientId client) {
  std::uint32_t& index = task_index_[members_.index_of(client)];
  if (index == kNoTask) return false;
  if (by_examples_) by_examples_->end_work(client);
  if (index + 1 < tasks_.size()) {
    tasks_[index] = std::move(tasks_.back());
    task_index_[members_.index_of(tasks_[index].client)] = index;
  }
  tasks_.pop_back();
  index = kNoTask;
  return true;
}

// Its clock goes on, whatever came of the work.
void FlowCoordinator::end_task(ClientId client) {
  remove_task(client);
  count_lap(clock_of(client), -1);
  count_lap(++clock_of(client), +1);
  if (!on_request_) idle_.push_back(client);
}

void FlowCoordinator::count_lap(Round clock, int change) {
  if (everybody_works_) laps_.count(clock, change);
}

void FlowCoordinator::save(CheckpointWriter& writer) {
  ServerCoordinator::save(writer);
  const auto add = [&writer]<class T>(const std::string& name, const std::vector<T>& values) {
    writer.add_text(name, {reinterpret_cast<const char*>(values.data()), values.size() * sizeof(T)});
  };
  writer.add_pod("model version", model_version_);
  writer.add_pod("tasks given", given_);
  if (only_dgc_counts_ && !keeps_released_warmup_) writer.add_pod(kWarmsUpByVersions, std::uint8_t{1});
  add("clocks", clocks_);
  add("idle", idle_);
  std::vector<SavedTask> saved;
  std::uint64_t bases = 0;
  const std::vector<HeldWork> held = held_work();
  for (std::size_t i = 0; i < tasks_.size(); ++i) {
    const Task& task = tasks_[i];
    if (held[i].base == bases) {
      const std::string number = std::to_string(bases++);
      writer.add_floats("base " + number, task.base->values);
      if (value_staleness_) writer.add_floats("touches " + number, value_staleness_->touches(*task.base));
    }
    saved.push_back({task.client, task.version, task.order, held[i].base, task.since});
  }
  add("tasks", saved);
  if (!by_examples_) return;
  by_examples_->save(writer);
  add(kAppliedBeforeTasks, tasks_ | std::views::transform(&Task::applied) | std::ranges::to<std::vector>());
}

std::vector<HeldWork> FlowCoordinator::held_work() const {
  std::vector<HeldWork> held;
  std::map<const Parameters*, std::uint64_t> bases;
  for (const Task& task : tasks_) {
    const std::uint64_t base = bases.try_emplace(task.base.get(), bases.size()).first->second;
    held.push_back({task.client, clocks_[members_.index_of(task.client)] + 1, base});
  }
  return held;
}

void FlowCoordinator::restore(const CheckpointReader& reader) {
  ServerCoordinator::restore(reader);
  model_version_ = reader.pod<Round>("model version");
  given_ = reader.pod<std::uint64_t>("tasks given");
  keeps_released_warmup_ = only_dgc_counts_ && !reader.has(kWarmsUpByVersions);
  const auto clocks = reader.array<Round>("clocks");
  const auto idle = reader.array<ClientId>("idle");
  if (clocks.size() != clocks_.size()) throw FileError("checkpoint: it is of another number of clients");
  clocks_.assign(clocks.begin(), clocks.end());
  open_round();
  std::map<std::uint64_t, std::shared_ptr<const Parameters>> bases;
  if (by_examples_) by_examples_->restore(reader);
  const auto applied = by_examples_ ? reader.array<double>(kAppliedBeforeTasks) : std::span<const double>();
  for (const auto& [i, saved] : std::views::enumerate(reader.array<SavedTask>("tasks"))) {
    auto& base = bases[saved.base];
    if (!base) {
      base = read_version(reader, "base " + std::to_string(saved.base), *model());
      const std::string touches = "touches " + std::to_string(saved.base);
      if (value_staleness_) {
        value_staleness_->watch(base);
        if (reader.has(touches)) value_staleness_->restore(*base, reader.floats(touches));
      }
    }
    if (saved.client < 0 || saved.client >= population() || task_of(saved.client) != nullptr)
      throw FileError("checkpoint: work of a client that does not exist, or twice");
    Task& task = on_request_ ? shelved_[saved.client] : add_task(saved.client);
    task = {saved.client, saved.version, base, saved.order, saved.since};
    if (i < std::ssize(applied)) task.applied = applied[static_cast<std::size_t>(i)];
  }
  if (!on_request_) standing_.assign(idle.begin(), idle.end());
}

}  // namespace gossamer
