#include "pipeline/shard_node.h"

#include <algorithm>
#include <utility>

namespace gossamer {

void ShardNode::deliver(const StageMessage& message) {
  const bool sets_up = message.subject == Subject::set_up || message.subject == Subject::floats;
  if (!is_expected_by_node(plan_, message, self_) || sets_up == (shard_ != nullptr))
    reject_message(plan_, message, "a message that " + plan_.name_of(self_) + " does not expect");
  if (sets_up) return set_up(message);
  if (message.subject == Subject::update) return receive_update(message);
  if (message.subject == Subject::section) return shard_->restore(section_from_message(plan_, message));
  const auto orders = decode_orders({{.type = FrameType::order}, message.content.payload});
  if (!orders) reject_message(plan_, message, orders.fault().reason);
  const Shard::Answers answers{
      [&](const Shard::Model& model) { send_model_pieces(model, message.arrives); },
      [&](ShardSection section) { send(plan_.leader(), shard_section_message(std::move(section))); }};
  for (const ShardOrder& order : orders.value()) {
    if (order.client >= plan_.pipelines) reject_message(plan_, message, "an order about an unknown pipeline");
    shard_->carry_out(order, answers);
  }
}

// Handles the set-up messages: first the blocks of each stage, then the range's initial weights.
void ShardNode::set_up(const StageMessage& message) {
  const std::size_t end = stages_.empty() ? 0 : stages_.back().end;
  if (message.subject == Subject::set_up) {
    const BlockRange blocks = std::get<SetUpStage>(message.control).blocks;
    if (blocks.first != end || blocks.end <= end)
      reject_message(plan_, message, "blocks that are not the next stage");
    return stages_.push_back(blocks);
  }
  const ShardPlan ranges(ParameterLayout(model_.tensors(model_.whole())), plan_.shards);
  const ParameterLayout& outline = ranges.layout(plan_.shard_of(self_));
  FloatBuffer values(outline.size());
  if (std::ssize(stages_) != plan_.stages || end != model_.blocks.size() ||
      !unpack(message.content, std::span(values)))
    reject_message(plan_, message, "stages or weights of another model");
  const auto initial = make_parameters(outline, std::move(values));
  range_ = std::make_unique<ServedRange>(options_, model_, stages_, plan_.shard_of(self_), *initial->layout);
  shard_ = std::make_unique<Shard>(without_update_compression(options_), initial);
  send(plan_.leader(), control_message(StageReady{}));
}

void ShardNode::send_model_pieces(const Shard::Model& model, Seconds since) {
  PendingUpdate& work =
      at_work_[model.client] = {{.subject = Subject::notice, .round = model.round, .index = model.client}};
  work.updates.resize(stages_.size());
  Node node = plan_.node(model.client, 0);
  for (const Compressed& weights : range_->split(model.range)) {
    if (weights.elements > 0) {
      work.awaited.insert(node);
      send(node, {.subject = Subject::weights, .round = model.round, .content = weights, .sent = since});
    }
    ++node;
  }
}

void ShardNode::receive_update(const StageMessage& message) {
  const ClientId pipeline = plan_.pipeline_of(message.from);
  PendingUpdate& work = at_work_[pipeline];
  if (work.notice.round != message.round || work.awaited.erase(message.from) == 0)
    reject_message(plan_, message, "an update out of turn");
  work.updates[static_cast<std::size_t>(plan_.stage_of(message.from))] = message.content;
  work.notice.samples += static_cast<std::int64_t>(message.traffic_bytes());
  work.notice.sent = std::max(work.notice.sent, message.arrives);
  if (!work.awaited.empty()) return;
  // Ignore the result of take(): the shard drops abandoned work, and throws later if it must add an update
  // that it lacks.
  shard_->take(range_->join({pipeline, message.round}, std::exchange(work.updates, {})));
  send(plan_.leader(), work.notice);
}

void ShardNode::send(Node to, StageMessage message) {
  message.from = self_;
  send_(to, std::move(message));
}

}  // namespace gossamer
