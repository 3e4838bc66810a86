#include "server/tree/edge_aggregator.h"

#include <algorithm>
#include <cmath>
#include <stdexcept>
#include <utility>
#include <vector>

#include "comms/codec.h"
#include "compression/qsgd_schedule.h"
#include "core/error.h"
#include "core/metrics/reported_loss.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "server/phases/append.h"
#include "server/phases/registry.h"
#include "server/sums/secure_sums.h"
#include "server/sync/sync_policy.h"
#include "server/terms/model_round.h"

namespace gossamer {
namespace {

Children children_of(const TreePlan& plan, const TreeNode& node) {
  if (node.over_clients) return {node.first_child, false, 0};
  return {node.first_child, true, plan.clients()};
}

}  // namespace

std::string tree_sync_mode(const Options& options, const TreePlan& plan, const TreeNode& node) {
  if (node.level == 0) return options.text("sync.mode");
  const std::string& text = options.text("topology.tree.sync");
  const std::vector<std::string> modes = split(text);
  const auto known = sync_policies().names();
  for (const std::string& mode : modes) {
    if (std::ranges::find(known, mode) == known.end() || find_added("sync.mode", mode) != nullptr)
      throw ConfigError("topology.tree.sync = " + text +
                        ": expected bsp, ssp, async or buffered, or one of them per level, such as ssp,bsp");
  }
  const std::int64_t levels = plan.levels();
  if (modes.size() == 1) return modes[0];
  if (std::ssize(modes) != levels)
    throw ConfigError("topology.tree.sync = " + text +
                      ": topology.tree.fanout = " + options.text("topology.tree.fanout") + " has " +
                      std::to_string(levels) + " levels of aggregators; expected one mode, or one per level");
  return modes[static_cast<std::size_t>(node.level) - 1];
}

bool can_resume_tree(const Options& options) {
  const auto is_lockstep = [](const std::string& mode) { return kind_of_sync(mode) == SyncKind::lockstep; };
  return is_lockstep(options.text("sync.mode")) && options.text("topology.tree.filter") == "none" &&
         !has_secure_aggregation(options) &&
         std::ranges::all_of(split(options.text("topology.tree.sync")), is_lockstep);
}

std::unique_ptr<ServerCoordinator> make_node_coordinator(const Options& options, NodeRule rule, const TreePlan& plan,
                                                         const TreeNode& node,
                                                         std::shared_ptr<const Parameters> initial,
                                                         RoundPhases phases) {
  auto sums = node.over_clients ? make_secure_sums(options, *initial->layout) : nullptr;
  auto coordinator = make_server_coordinator(rule(options, plan, node), std::move(initial),
                                             children_of(plan, node), std::move(phases), std::move(sums));
  if (!node.over_clients) coordinator->read_updates_with(update_filters().make(options)->codec());
  return coordinator;
}

EdgeAggregator::EdgeAggregator(const Options& options, NodeRule rule, const TreePlan& plan, const TreeNode& node,
                               std::shared_ptr<const Parameters> initial)
    : id_(node.id),
      rounds_(options.integer("topology.tree.rounds")),
      laps_(tree_sync_mode(options, plan, node) == "async" ? cohort_size(rule(options, plan, node))
                                                           : 1),
      tells_round_(needs_model_round(options)),
      reductions_(options),
      coordinator_(make_node_coordinator(options, rule, plan, node, std::move(initial), {})),
      filter_(update_filters().make(options)),
      codec_(options, *coordinator_->model()->layout),
      members_(children_of(plan, node), node.children),
      briefing_(node.first_child, node.children),
      relay_(node.id) {}

Result<Actions> EdgeAggregator::asked(const FrameHeader& header, const Compressed& content, Seconds now) {
  const auto terms = header.notes.get_or_default<WorkTerms>();
  const Round round = header.round;
  if (terms.task == WorkTerms::kTrain)
    return train({round, content, base_of(header), terms.model_round > 0 ? terms.model_round : round}, now);
  if (is_brief(terms.task)) {
    briefing_.set({terms.task, content});
    return Actions{relay_.acknowledge(round, terms)};
  }
  const Round last = round * rounds_;
  relay_.take({round, terms, content, precedes_training(terms.task) ? last - rounds_ + 1 : last});
  return let_out({}, now);
}

Result<Actions> EdgeAggregator::train(const Order& order, Seconds now) {
  relay_.forget();
  auto actions = take(order, now);
  if (!actions) return actions;
  return let_out(std::move(actions).value(), now);
}

Result<Actions> EdgeAggregator::take(const Order& order, Seconds now) {
  const auto& [round, content, source, root_round] = order;
  if (last_ && last_->info.round == round) return Actions{Report{*last_}};
  if (working_) {
    if (round != round_) next_ = order;
    return Actions{};
  }
  auto base = std::make_shared<Parameters>(*coordinator_->model());
  ModelCodec::Held held;
  if (base_ && source != 0) held = {base_->values, mark_of(base_->values)};
  if (auto read = codec_.decode(content, source, held, base->values); !read) return read.fault();
  base_ = base;
  round_ = round;
  root_round_ = root_round;
  working_ = true;
  last_.reset();
  commits_ = samples_ = 0;
  weight_ = loss_ = 0;
  named_.clear();
  site_named_.clear();
  if (tells_round_) coordinator_->follow_round(root_round);
  coordinator_->rebase(std::move(base), (round - 1) * rounds_ * laps_);
  return go_on(now);
}

Actions EdgeAggregator::go_on(Seconds now) {
  Actions actions;
  if (std::exchange(paused_, false)) actions = digested(coordinator_->committed(std::nullopt, now), now);
  while (working_ && !held_.empty()) {
    Event event = std::move(held_.front());
    held_.pop_front();
    append(actions, digested(coordinator_->handle(std::move(event), now), now));
  }
  return actions;
}

Actions EdgeAggregator::handle(Event event, Seconds now) {
  if (const auto* joined = std::get_if<Joined>(&event)) members_.join(joined->client);
  if (const auto* left = std::get_if<Left>(&event)) members_.leave(left->client, left->reason);
  if (const auto* arrived = std::get_if<Arrived>(&event)) {
    const CompressedUpdate& update = arrived->update;
    below_.bytes_up += static_cast<double>(kFrameHeaderBytes + update.info.notes.bytes().size() +
                                           update.content.payload.size());
  }
  if (std::holds_alternative<Committed>(event)) throw std::logic_error("edge aggregator: it records nothing");
  begun_ = begun_ || members_.complete() || std::holds_alternative<Begin>(event);
  Actions actions = count_questions(briefing_.hear(std::move(event), now));
  while (auto next = briefing_.next()) append(actions, let_out(route(std::move(*next), now), now));
  return actions;
}

Actions EdgeAggregator::route(Event event, Seconds now) {
  Actions actions;
  // The answers of secure sums are for this aggregator's own coordinator.
  const auto* arrived = std::get_if<Arrived>(&event);
  const bool is_own =
      arrived != nullptr && arrived->update.info.notes.get_or_default<AnswerNote>().task == WorkTerms::kSum;
  if (!is_own && relay_.hear(event, now, actions)) return actions;
  if (working_ && held_.empty()) return digested(coordinator_->handle(std::move(event), now), now);
  held_.push_back(std::move(event));
  return actions;
}

Actions EdgeAggregator::let_out(Actions actions, Seconds now) {
  if (begun_ && !working_) append(actions, relay_.advance(members_, below_, now));
  return count_questions(briefing_.pass(std::move(actions), now));
}

Actions EdgeAggregator::count_questions(Actions actions) {
  for (const Action& action : actions) {
    const auto* send = std::get_if<SendModel>(&action);
    if (send == nullptr || send->terms.task == WorkTerms::kTrain) continue;
    const std::size_t bytes = kFrameHeaderBytes + kNoteBytes<WorkTerms> + send->model.payload.size();
    below_.bytes_down += static_cast<double>(send->clients.size() * bytes);
  }
  return actions;
}

Actions EdgeAggregator::digested(Actions actions, Seconds now) {
  Actions out;
  while (!actions.empty()) {
    Actions more;
    for (Action& action : actions) {
      if (const auto* commit = std::get_if<Commit>(&action)) {
        more = count(*commit, now);
        continue;
      }
      if (auto* send = std::get_if<SendModel>(&action); send && send->terms.task == WorkTerms::kTrain) {
        if (tells_round_) send->terms.model_round = root_round_;
        const std::size_t header = kFrameHeaderBytes + (tells_round_ ? kNoteBytes<WorkTerms> : 0);
        below_.bytes_down +=
            static_cast<double>(send->clients.size() * (header + send->model.payload.size()));
      }
      out.push_back(std::move(action));
    }
    actions = std::move(more);
    if (paused_) {
      working_ = false;
      out.emplace_back(report());
      if (!next_) break;
      const Order order = *std::exchange(next_, std::nullopt);
      auto answer = take(order, now);
      if (!answer) {
        out.emplace_back(Finish{false, answer.fault().reason});
      } else {
        std::ranges::move(std::move(answer).value(), std::back_inserter(out));
      }
      break;
    }
  }
  return out;
}

Actions EdgeAggregator::count(const Commit& commit, Seconds now) {
  ++commits_;
  weight_ += commit.weight;
  samples_ += commit.metrics.samples;
  if (commit.metrics.samples > 0)
    loss_ += commit.metrics.train_loss * static_cast<double>(commit.metrics.samples);
  reductions_.add(named_, commit.metrics.named);
  for (const auto& [site, values] : commit.metrics.site_named) site_named_[site] = values;
  below_.clients += static_cast<double>(commit.metrics.clients);
  below_.dropped += static_cast<double>(commit.metrics.dropped);
  // The root hears of a sum that was given up only by its updates.
  const std::int64_t in_vain = commit.metrics.sums_given_up > 0 ? coordinator_->progress().arrived : 0;
  below_.rejected += static_cast<double>(std::max(commit.metrics.rejected, in_vain));
  below_.bytes_up += static_cast<double>(commit.metrics.bytes_up);
  below_.bytes_down += static_cast<double>(commit.metrics.bytes_down);
  if (commit.metrics.sums_given_up && !commit.note.empty())
    note_ += (note_.empty() ? "" : "; ") + commit.note;
  paused_ = commits_ == rounds_ * laps_;
  return paused_ ? Actions{} : coordinator_->committed(std::nullopt, now);
}

Report EdgeAggregator::report() {
  const auto& moved = coordinator_->model()->values;
  FloatBuffer update(moved.size());
  for (std::size_t i = 0; i < update.size(); ++i) update[i] = moved[i] - base_->values[i];
  UpdateInfo info;
  info.client = id_;
  info.round = round_;
  info.sequence = static_cast<std::uint64_t>(round_);
  info.weight = weight_ / static_cast<double>(rounds_);
  info.samples = samples_;
  info.train_loss = samples_ > 0 ? loss_ / static_cast<double>(samples_) : 0;
  if (std::isnan(info.train_loss)) info.train_loss = kNoLoss;
  info.notes.set(std::exchange(below_, {}));
  set_named_metrics(info.notes, named_);
  append_site_metrics(info.notes, site_named_);
  last_ = CompressedUpdate{std::move(info), filter_->pass(std::move(update), base_->values, round_)};
  return {*last_, std::exchange(note_, {})};
}

}  // namespace gossamer
