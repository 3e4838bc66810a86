#include "pipeline/stage_router.h"

#include <utility>

#include "client/intervals.h"
#include "comms/codec.h"
#include "core/error.h"
#include "core/errors/run_ended.h"
#include "core/settings/agreed_digest.h"

namespace gossamer {
namespace {

class RankStageNetwork final : public StageNetwork {
 public:
  RankStageNetwork(Transport& transport, const PipelinePlan& plan) : transport_(transport), plan_(plan) {}

  void send(Node to, const Frame& frame) override {
    if (const auto sent = transport_.send(rank_of_node(plan_, to), frame); !sent)
      throw RunError("cannot send to " + plan_.name_of(to) + " (" + sent.fault().reason + ")");
  }
  std::optional<Frame> receive(Clock::time_point deadline) override {
    auto message = transport_.receive(deadline);
    if (message) return std::move(message.value().frame);
    if (message.fault().kind == FaultKind::timeout) return std::nullopt;
    throw RunError(message.fault().reason);
  }
  void flush(Clock::time_point deadline) override { static_cast<void>(transport_.flush(deadline)); }

 private:
  Transport& transport_;
  PipelinePlan plan_;
};

}  // namespace

std::unique_ptr<StageNetwork> make_rank_stage_network(Transport& transport, const PipelinePlan& plan) {
  return std::make_unique<RankStageNetwork>(transport, plan);
}

Rank rank_of_node(const PipelinePlan& plan, Node node) {
  return static_cast<Rank>(plan.is_stage(node) ? node + (plan.has_server ? plan.shards : 0)
                                               : node - plan.leader());
}

StageRouter::StageRouter(const Options& options, StageHost& host, const Parts& parts)
    : plan_(options),
      run_id_(agreed_digest(options)),
      self_(parts.nodes.empty() ? plan_.leader() : parts.nodes.front()),
      has_leader_(parts.has_leader),
      network_(parts.network),
      virtual_time_(parts.virtual_time) {
  const auto post = [this](Node to, StageMessage message) { send(to, std::move(message)); };
  for (const Node node : parts.nodes) {
    if (plan_.is_stage(node)) {
      nodes_[node] = std::make_unique<StageNode>(options, host, node, virtual_time_, post);
    } else {
      shards_.try_emplace(node, options, host.outline(), node, post);
    }
  }
}

void StageRouter::send(Node to, StageMessage message) {
  if (virtual_time_ != nullptr) message.arrives = virtual_time_->message_arrival_time(message, to);
  if (to == plan_.leader() ? has_leader_ : nodes_.contains(to) || shards_.contains(to))
    return deliver(to, std::move(message));
  network_->send(to, encode_stage_message(run_id_, message));
}

void StageRouter::deliver(Node to, StageMessage message) {
  if (to == plan_.leader()) return leader_inbox_.push_back(std::move(message));
  if (plan_.is_non_leader_shard(to)) return shards_.at(to).deliver(message);
  nodes_.at(to)->deliver(std::move(message));
  runnable_.insert(to);
}

bool StageRouter::step_or_wait() {
  if (failure_) std::rethrow_exception(failure_);
  try {
    return step();
  } catch (...) {
    failure_ = std::current_exception();
    throw;
  }
}

bool StageRouter::step() {
  if (network_ != nullptr) {
    // Poll the network between steps too, so that transfers go on meanwhile.
    const auto now = StageNetwork::Clock::now();
    if (auto frame = network_->receive(runnable_.empty() ? now + kPollInterval : now)) {
      handle_frame(std::move(*frame));
      return true;
    }
  }
  if (runnable_.empty()) return network_ != nullptr;
  const Node node = *runnable_.begin();
  if (!nodes_.at(node)->advance()) runnable_.erase(node);
  return true;
}

// Handles a frame from the network. A process with a network has at most one node.
void StageRouter::handle_frame(Frame frame) {
  const FrameHeader header = frame.header;
  if (header.type == FrameType::leave && has_leader_)
    throw RunError(decode_text(frame).value_or(plan_.name_of(header.client) + " has left"));
  if (header.type == FrameType::finish && !has_leader_) {
    is_over_ = true;
    if (is_failure(frame)) throw RunEnded(decode_text(frame).value_or("no reason"));
  }
  if (!is_stage_frame(header.type)) return;
  auto message = decode_stage_message(std::move(frame));
  if (!message) reject_message(plan_, {.from = header.client}, message.fault().reason);
  if (has_leader_ && is_expected_by_node(plan_, message.value(), plan_.leader()))
    return deliver(plan_.leader(), std::move(message).value());
  if (self_ == plan_.leader()) reject_message(plan_, message.value(), "a message that is not for the server");
  deliver(self_, std::move(message).value());
}

void StageRouter::finish(const std::string& reason, bool success) noexcept {
  if (network_ == nullptr || std::exchange(is_over_, true)) return;
  for (const Node node : plan_.followers()) {
    try {
      if (!nodes_.contains(node)) network_->send(node, encode_finish(run_id_, node, reason, success));
    } catch (const Error&) {  // that node is lost, and the others still need the message
    }
  }
  try {
    network_->flush(StageNetwork::Clock::now() + kFlushTime);
  } catch (const Error&) {
  }
}

bool StageRouter::follow(const std::function<bool()>& stop_requested) {
  const auto leave = [&](const std::string& reason) {
    network_->send(plan_.leader(), encode_text(FrameType::leave, run_id_, self_, reason));
    network_->flush(StageNetwork::Clock::now() + kFlushTime);
  };
  try {
    while (!is_over_ && !stop_requested()) step_or_wait();
  } catch (const RunEnded&) {
    throw;
  } catch (const Error& error) {
    leave(error.what());
    throw;
  }
  if (!is_over_) leave(plan_.name_of(self_) + " is lost (stopped by a signal)");
  return is_over_;
}

}  // namespace gossamer
