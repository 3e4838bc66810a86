// Who comes to the driver, who goes, and how it ends with them.
#include <algorithm>
#include <set>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/agreed_digest.h"
#include "core/logging.h"
#include "server/admission.h"
#include "server/intervals.h"
#include "server/transport_driver.h"

namespace gossamer {

void TransportDriver::admit(const Message& message) {
  const auto refuse = [&](const std::string& reason) {
    refused_.warn("refused a client: " + reason);
    if (settings_.board != nullptr) settings_.board->dropped_frame();
    static_cast<void>(transport_.send(message.from, encode_text(FrameType::refuse, run_id_, 0, reason)));
  };
  const auto hello = decode_hello(message.frame);
  if (!hello) return refuse(hello.fault().reason);
  if (const auto reason = refusal_of(hello.value(), options_, coordinator_->layout())) {
    // An older program would take the first one for the reason.
    const bool knows_settings = hello.value().version == kProtocolVersion;
    for (const std::string& setting :
         knows_settings ? settings_of_sites(options_) : std::vector<std::string>())
      static_cast<void>(transport_.send(message.from, encode_setting(run_id_, setting)));
    return refuse(*reason);
  }
  ClientId client = message.frame.header.client;
  if (client == kUnassignedClient) {
    // A client that asks again has its number already.
    const auto known =
        std::ranges::find_if(peers_, [&](const auto& p) { return p.second.rank == message.from; });
    client = known != peers_.end() ? known->first : free_client();
    if (client == kUnassignedClient)
      return refuse("all data.clients = " + std::to_string(coordinator_->population()) + " ids are taken");
  }
  if (const auto reason = refusal_of_id(client, coordinator_->population(), coordinator_->children()))
    return refuse(*reason);
  const auto taken = peers_.find(client);
  // It may still be waiting for connections to other shards.
  const bool is_here = gate_ ? gate_->has_link(client, 0) : coordinator_->is_present(client);
  if (taken != peers_.end() && taken->second.rank != message.from && is_here) {
    const Claims::Answer answer = claims_.judge(taken->second, message);
    if (answer == Claims::Answer::waits) return;
    if (answer == Claims::Answer::is_refused)
      return refuse("client.id = " + std::to_string(client) + " is taken by another client");
  }
  const std::uint64_t attempt = message.frame.header.sequence;
  // A server that was busy finds the hellos of a client that kept asking.
  const bool again = taken != peers_.end() && taken->second.rank == message.from &&
                     taken->second.attempt == attempt && coordinator_->is_present(client);
  peers_[client] = {message.from, attempt};
  held_[client] = hello.value().held;
  static_cast<void>(transport_.send(message.from, welcome_for(client)));
  if (again) return;
  if (on_request_) flood_.ask(client, 1);
  if (settings_.board != nullptr)
    settings_.board->registered(
        client, {hello.value().examples, hello.value().processors, hello.value().memory_bytes});
  log_debug(coordinator_->children().name_of(client) + " has joined");
  join(client);
  if (!begun_ && settings_.start_clients > 0 &&
      std::ssize(coordinator_->present()) >= settings_.start_clients)
    perform(tell(Begin{}));
}
// Of a server in several shards a client takes part once it has a connection to each.
void TransportDriver::join(ClientId client) {
  // What it is given again counts once, as if the server had never been away.
  if (returning_.nobody_yet()) start_ = Clock::now();
  counts_models_ = !returning_.comes(client, Clock::now());
  if (settings_.board != nullptr) settings_.board->joined(client);
  if (!gate_) {
    hear(Joined{client});
    counts_models_ = true;
    return;
  }
  if (const auto peer = peers_.find(client); peer != peers_.end() && settings_.shards->are_complete())
    static_cast<void>(
        transport_.send(peer->second.rank, encode_roster(run_id_, client, settings_.shards->addresses())));
  if (gate_->link(client, 0)) begin(client);
}
void TransportDriver::leave(ClientId client, const std::string& reason) {
  if (settings_.board != nullptr) settings_.board->left(client, reason);
  if (gate_) gate_->unlink(client, 0);
  hear(Left{client, reason});
}
void TransportDriver::hear(Event event) {
  if (!begun_) return perform(tell(std::move(event)));
  const bool waited = wait_.is_on();
  std::vector<Event> events = wait_.hear(std::move(event), *coordinator_, now());
  if (wait_.is_on() && !waited) log_warning(wait_.describe(coordinator_->children()));
  hear_all(std::move(events));
}
void TransportDriver::hear_all(std::vector<Event> events) {
  for (Event& event : events) {
    if (!finish_) perform(tell(std::move(event)));
  }
}
std::vector<ClientId> TransportDriver::clients_of(Rank rank) const {
  std::vector<ClientId> clients;
  for (const auto& [client, peer] : peers_) {
    if (peer.rank == rank) clients.push_back(client);
  }
  return clients;
}
void TransportDriver::lose_rank(Rank rank, const std::string& reason) {
  if (settings_.shards != nullptr) {
    if (const auto shard = settings_.shards->shard_at(rank))
      throw RunError(settings_.shards->lost(*shard, reason));
  }
  for (const ClientId client : clients_of(rank)) {
    log_warning(coordinator_->children().name_of(client) + " is lost: " + reason);
    note(client, coordinator_->progress().round, "lost: " + reason);
    peers_.erase(client);
    leave(client, reason);
  }
}
void TransportDriver::say_goodbye(const Finish& end) {
  if (parent_ != nullptr) parent_->say_goodbye(end.reason);
  if (settings_.shards != nullptr) settings_.shards->ended(end);  // the model may still be asked for
  for (const auto& [client, count] : updates_)
    log_debug(coordinator_->children().name_of(client) + ": " + std::to_string(count) + " updates");
  for (const auto& [client, peer] : peers_) {
    static_cast<void>(transport_.send(peer.rank, encode_finish(run_id_, client, end.reason, end.success)));
  }
  if (settings_.farewell) {
    wait_for_departures(end);
  } else {
    static_cast<void>(transport_.flush(Clock::now() + kDriverFlush));
  }
  count_control();
}
// Reads on until the clients have gone, which they do once they know. A connection that is closed with bytes
// unread is reset, and then the other side may lose what it has not read yet: the end of the run.
void TransportDriver::wait_for_departures(const Finish& end) {
  const auto deadline = Clock::now() + std::chrono::ceil<Clock::duration>(*settings_.farewell);
  std::set<Rank> here;
  for (const auto& [client, peer] : peers_) here.insert(peer.rank);
  // After a restart the run may end before all clients are back.
  const auto has_to_tell = [&] { return finish_ && returning_.misses_anybody(); };
  if (has_to_tell()) log_info("the run is over; waiting for its clients, to tell them");
  while (!here.empty() || has_to_tell()) {
    const auto message = transport_.receive(deadline);
    if (message) {
      const FrameHeader& header = message.value().frame.header;
      if (keeper_ != nullptr) keeper_->count_control(message.value().frame.wire_bytes());
      // One that comes, or comes back, is told too, unless it waits for the next run.
      const auto hello = decode_hello(message.value().frame);
      if (!hello || hello.value().config_digest != agreed_digest(options_)) continue;
      here.insert(message.value().from);
      returning_.comes(header.client, Clock::now());
      static_cast<void>(transport_.send(message.value().from,
                                        encode_finish(run_id_, header.client, end.reason, end.success)));
    } else if (message.fault().kind == FaultKind::disconnected) {
      here.erase(message.fault().peer);
    } else if (message.fault().kind == FaultKind::timeout) {
      return;
    }
  }
}
ClientId TransportDriver::free_client() const {
  const ClientId first = coordinator_->children().first;
  for (ClientId client = first; client < first + coordinator_->population(); ++client) {
    if (!peers_.contains(client) && !returning_.is_missing(client)) return client;
  }
  return kUnassignedClient;
}

}  // namespace gossamer
