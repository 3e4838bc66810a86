#include "comms/joining/handshake.h"

#include <algorithm>
#include <utility>

#include "comms/liveness/link_news.h"

namespace gossamer {

Handshake::Handshake(std::vector<ClientId> clients, std::chrono::duration<double> patience,
                     Clock::time_point now, std::uint64_t attempt)
    : clients_(std::move(clients)),
      welcomed_(1),
      patience_(patience),
      attempt_(attempt),
      last_heard_(now),
      next_hello_(Clock::time_point{}) {}

std::vector<Handshake::Greeting> Handshake::due(Clock::time_point now) {
  std::vector<Greeting> greetings;
  if (now < next_hello_) return greetings;
  for (Rank rank = 0; is_server(rank); ++rank) {
    if (welcomed_[static_cast<std::size_t>(rank)].size() == clients_.size()) continue;
    for (const ClientId client : clients_) {
      if (!is_welcome(client, rank)) greetings.push_back({rank, client, attempt_});
    }
  }
  if (!greetings.empty()) next_hello_ = now + kHelloInterval;
  return greetings;
}

Handshake::News Handshake::hear(const Result<Message>& received, Clock::time_point now) {
  if (!received) {
    if (shows_payload_progress(received)) last_heard_ = now;
    if (received.fault().kind == FaultKind::timeout) cause_ = cause_in(received);
    const Rank rank = std::max<Rank>(0, received.fault().peer);
    if (received.fault().kind != FaultKind::disconnected || !is_server(rank)) return News::none;
    welcomed_[static_cast<std::size_t>(rank)].clear();
    ++attempt_;
    return News::lost;
  }
  const Rank rank = received.value().from;
  if (!is_server(rank)) return News::none;
  last_heard_ = now;
  const FrameHeader& header = received.value().frame.header;
  if (header.type != FrameType::welcome) return News::none;
  if (clients_.size() == 1 && clients_[0] == kUnassignedClient) clients_[0] = header.client;
  if (!std::ranges::contains(clients_, header.client)) return News::none;
  return welcomed_[static_cast<std::size_t>(rank)].insert(header.client).second ? News::welcome : News::none;
}

bool Handshake::is_out_of_patience(Clock::time_point now, Clock::time_point last_bytes) {
  if (!welcomed_[0].empty()) last_heard_ = std::max(last_heard_, last_bytes);
  return now - last_heard_ > patience_;
}

std::string Handshake::silence(std::string_view server) const {
  return "no message from " + std::string(server) + " for " +
         std::to_string(std::chrono::ceil<std::chrono::seconds>(patience_).count()) + " s" + cause_;
}

void Handshake::reach(std::size_t ranks) {
  if (ranks <= welcomed_.size()) return;
  welcomed_.resize(ranks);
  next_hello_ = Clock::time_point{};
}

void Handshake::start_anew(ClientId client) {
  for (auto& clients : welcomed_) clients.erase(client);
  ++attempt_;
  next_hello_ = Clock::time_point{};
}

void Handshake::greet_again(Rank rank) {
  if (!is_server(rank)) return;
  welcomed_[static_cast<std::size_t>(rank)].clear();
  next_hello_ = Clock::time_point{};
}

void Handshake::remove(ClientId client) {
  std::erase(clients_, client);
  for (auto& clients : welcomed_) clients.erase(client);
}

bool Handshake::is_welcome(ClientId client, Rank at) const {
  return is_server(at) && welcomed_[static_cast<std::size_t>(at)].contains(client);
}

}  // namespace gossamer
