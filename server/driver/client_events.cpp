#include "server/driver/client_events.h"

#include <utility>

#include "comms/codec.h"
#include "core/logging.h"
#include "core/overloaded.h"
#include "core/settings/run_kind.h"
#include "server/admission.h"
#include "server/keeper/time_book.h"

namespace gossamer {

ClientEvents::ClientEvents(const Options& options, Connections& connections, JournaledRun& run,
                           ShardRelay& relay, StatusBoard* board)
    : connections_(connections),
      run_(run),
      relay_(relay),
      board_(board),
      run_id_(options.digest()),
      on_request_(pulls_on_request(options)) {}

void ClientEvents::registered(ClientId client, const Hello& hello) {
  if (on_request_) connections_.ask(client, 1);
  if (board_ != nullptr) board_->registered(client, {hello.examples, hello.processors, hello.memory_bytes});
  log_debug(run_.name_of(client) + " has joined");
}

std::vector<Event> ClientEvents::join(ClientId client) {
  if (board_ != nullptr) board_->joined(client);
  return relay_.link(client);
}

std::vector<Event> ClientEvents::take(const Frame& frame) {
  const FrameHeader& header = frame.header;
  // Handle `cancel` first: servers send it too, so is_from_member() does not accept it.
  if (header.type == FrameType::cancel) return take_dropout({header.client, header.round});
  if (!is_from_member(header.type))
    connections_.drop_frame("dropped a frame of type " + std::to_string(static_cast<int>(header.type)) +
                            ", which no client sends");
  if (header.type == FrameType::update) return take_update(frame);
  if (header.type == FrameType::ready && !is_saved(header)) return relay_.request_model(header.client);
  if (header.type != FrameType::leave) return {};
  const std::string reason = decode_text(frame).value_or("no reason given");
  log_warning(run_.name_of(header.client) + " leaves: " + reason);
  run_.note(header.client, "left: " + reason);
  return leave(header.client, reason);
}

std::vector<Event> ClientEvents::take(const LocalQueue::Outcome& outcome) {
  return std::visit(Overloaded{
                        [&](const Parcel& update) {
                          relay_.forward_parts(update);
                          return take_update(update.first);
                        },
                        [&](const Ready& ready) { return relay_.request_model(ready.client); },
                        [&](const LocalQueue::Failure& failed) {
                          return expel(failed.client, failed.round, failed.reason);
                        },
                        [&](const Dropped& dropped) { return take_dropout(dropped); },
                        [](std::monostate) { return std::vector<Event>(); },
                    },
                    outcome);
}

std::vector<Event> ClientEvents::take_update(Frame frame) {
  const FrameHeader& header = frame.header;
  run_.count_update(frame);
  ++updates_[header.client];
  auto update = decode_update(frame);
  if (!update) return expel(header.client, header.round, update.fault().reason);
  if (const auto reason = refusal_of_claims(update.value().info);
      reason && !run_.coordinator().children().are_aggregators)
    return expel(header.client, header.round, *reason);
  if (board_ != nullptr && !header.notes.get<AnswerNote>())
    board_->answered(header.client, {header.round, frame.wire_bytes(), header.samples}, run_.now());
  return relay_.add_own_part(std::move(update).value());
}

std::vector<Event> ClientEvents::take_dropout(Dropped dropped) {
  if (board_ != nullptr) board_->dropped(dropped.client);
  return {dropped};
}

std::vector<Event> ClientEvents::lose(ClientId client, const std::string& reason) {
  log_warning(run_.name_of(client) + " is lost: " + reason);
  run_.note(client, "lost: " + reason);
  return leave(client, reason);
}

std::vector<Event> ClientEvents::give_up(ClientId client) {
  log_warning(run_.name_of(client) + " has not come back");
  run_.note(client, "lost: it has not come back");
  return leave(client, "it has not come back");
}

std::vector<Event> ClientEvents::expel(ClientId client, Round round, const std::string& reason) {
  log_warning(run_.name_of(client) + " is out of the run: " + reason);
  run_.note(client, reason, round);
  connections_.send(client, encode_rejection(run_id_, client, round, reason, true));
  return leave(client, reason);
}

std::vector<Event> ClientEvents::leave(ClientId client, const std::string& reason) {
  connections_.remove(client);
  if (board_ != nullptr) board_->left(client, reason);
  run_.times().leave(client);
  relay_.unlink(client);
  return {Left{client, reason}};
}

void ClientEvents::log_update_counts() const {
  for (const auto& [client, count] : updates_)
    log_debug(run_.name_of(client) + ": " + std::to_string(count) + " updates");
}

}  // namespace gossamer
