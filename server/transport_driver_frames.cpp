// The checks that a frame passes before the coordinator hears of it.
#include "comms/codec.h"
#include "core/logging.h"
#include "server/admission.h"
#include "server/transport_driver.h"

namespace gossamer {

void TransportDriver::handle(const Message& message) {
  const FrameHeader& header = message.frame.header;
  if (keeper_ != nullptr && header.type != FrameType::update && header.type != FrameType::model)
    keeper_->count_control(message.frame.wire_bytes());
  if (settings_.shards != nullptr) {
    if (const auto shard = settings_.shards->shard_at(message.from)) return handle_shard(*shard, message);
    if (header.type == FrameType::hello && settings_.shards->is_id(header.client)) {
      settings_.shards->admit(message);
      return;
    }
  }
  const auto sender = peers_.find(header.client);
  const bool is_admitted = sender != peers_.end() && sender->second.rank == message.from;
  if (is_flood(message, is_admitted)) return hang_up(message.from);
  if (header.type == FrameType::hello) return admit(message);
  if (!is_from_member(header.type))
    return drop("dropped a frame of type " + std::to_string(static_cast<int>(header.type)) +
                ", which no client sends");
  if (!is_admitted)
    return drop("dropped a frame in the name of client " + std::to_string(header.client) +
                " from somebody else");
  if (header.type == FrameType::update) handle_update(message.frame);
  if (header.type == FrameType::ready && !is_saved(header)) ready(header.client);
  if (header.type == FrameType::leave) {
    const std::string reason = decode_text(message.frame).value_or("no reason given");
    log_warning(coordinator_->children().name_of(header.client) + " leaves: " + reason);
    note(header.client, coordinator_->progress().round, "left: " + reason);
    peers_.erase(sender);
    leave(header.client, reason);
  }
}

bool TransportDriver::is_flood(const Message& message, bool is_admitted) {
  if (!settings_.farewell) return false;  // a rank of mpirun speaks for any number of clients
  const FrameHeader& header = message.frame.header;
  if (is_admitted && (header.type == FrameType::update || header.type == FrameType::ready))
    return !flood_.admits_answer(header.client);
  return !flood_.admits_other(message.from, header.payload_bytes, message.arrived);
}

void TransportDriver::hang_up(Rank rank) {
  const std::string reason = FloodGuard::kReason;
  drop("ended a connection: " + reason);
  transport_.disconnect(rank);
  lose_rank(rank, reason);
}

void TransportDriver::drop(const std::string& warning) {
  dropped_.warn(warning);
  if (settings_.board != nullptr) settings_.board->dropped_frame();
}

void TransportDriver::handle_update(const Frame& frame) {
  const FrameHeader& header = frame.header;
  if (keeper_ != nullptr) keeper_->count_up(frame.wire_bytes());
  ++updates_[header.client];
  const auto update = decode_update(frame);
  if (!update) return expel(header.client, header.round, update.fault().reason);
  if (const auto reason = refusal_of_claims(update.value().info);
      reason && !coordinator_->children().are_aggregators)
    return expel(header.client, header.round, *reason);
  if (settings_.board != nullptr)
    settings_.board->answered(header.client, {header.round, frame.wire_bytes(), header.samples}, now());
  if (!gate_) return take_in(update.value());
  if (const auto whole = gate_->part(update.value())) take_in(*whole);
}

}  // namespace gossamer
