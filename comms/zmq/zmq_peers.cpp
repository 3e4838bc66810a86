#include "comms/zmq/zmq_peers.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "comms/codec.h"
#include "comms/security/curve_keys.h"
#include "comms/security/flood_guard.h"
#include "comms/security/throttled_warning.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// How long the neighbours are listened to before the other connections are looked at. A long wait has long
// turns, so that hundreds of peers fit on one machine.
constexpr std::chrono::microseconds kShortestTurn{1'000}, kLongestTurn{50'000};

class ZmqPeers final : public PeerNetwork {
 public:
  ZmqPeers(Transport& recorder, std::unique_ptr<Transport> inbox,
           const std::map<ClientId, std::string>& addresses, const ZmqPeersSettings& settings)
      : recorder_(recorder), inbox_(std::move(inbox)), run_id_(settings.run_id), patience_(settings.patience) {
    for (const auto& [client, address] : addresses) {
      ZmqClientSettings connection;
      connection.connect = address;
      if (settings.keys)
        connection.keys = {settings.keys->secret_key,
                           read_public_key(public_key_file(settings.keys->clients, client))};
      connection.limits = settings.limits;
      connection.name = "client " + std::to_string(client);
      auto transport = make_zmq_client(connection);
      static_cast<void>(transport->send(0, encode_hello(run_id_, settings.self, {})));
      out_.emplace(client, std::move(transport));
      awaited_.insert(client);
    }
  }

  void send(ClientId to, const Frame& frame) override {
    const auto found = out_.find(to);
    if (found != out_.end()) static_cast<void>(found->second->send(0, frame));
  }

  void tell(const Frame& frame) override {
    last_told_ = Clock::now();
    static_cast<void>(recorder_.send(0, frame));
  }

  Result<Frame> receive(Clock::time_point deadline) override {
    // Who is alone with the recorder waits for it; otherwise neighbours are waited for, a turn at a time.
    const bool alone = out_.empty();
    for (;;) {
      const Clock::time_point now = Clock::now();
      auto message = recorder_.receive(alone ? deadline : now);
      if (message) return std::move(message.value().frame);
      if (message.fault().kind != FaultKind::timeout)
        return Fault{message.fault().kind, message.fault().reason, -1};
      if (!alone) {
        const auto turn = std::clamp<Clock::duration>((now - last_told_) / 4, kShortestTurn, kLongestTurn);
        if (auto frame = from_neighbours(std::min(deadline, now + turn))) return std::move(*frame);
      }
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "nothing arrived"};
    }
  }

  Clock::time_point last_heard() const noexcept override { return recorder_.last_heard(); }

  bool flush(Clock::time_point deadline) override {
    bool left = recorder_.flush(deadline).ok();
    for (const auto& [client, transport] : out_) left = transport->flush(deadline).ok() && left;
    return left;
  }

 private:
  std::optional<Result<Frame>> from_neighbours(Clock::time_point until) {
    const Clock::time_point now = Clock::now();
    for (const auto& [client, transport] : out_) {
      // Nobody answers over these: what comes is that they broke.
      const auto event = transport->receive(now);
      if (!event && event.fault().kind == FaultKind::disconnected) {
        return Fault{FaultKind::disconnected, event.fault().reason, static_cast<Rank>(client)};
      }
    }
    for (;;) {
      auto message = inbox_->receive(until);
      if (!message) {
        const Fault& fault = message.fault();
        if (fault.kind == FaultKind::timeout) return give_up_on_one();
        if (fault.kind == FaultKind::malformed) return fault;
        flood_.forget(fault.peer);
        const auto who = neighbours_.find(fault.peer);
        if (who == neighbours_.end()) continue;
        return Fault{FaultKind::disconnected, fault.reason, static_cast<Rank>(who->second)};
      }
      const FrameHeader& header = message.value().frame.header;
      const Rank from = message.value().from;
      const bool is_neighbour = header.run_id == run_id_ && out_.contains(header.client);
      const auto who = neighbours_.find(from);
      const bool shares = (header.type == FrameType::share || header.type == FrameType::difference) &&
                          is_neighbour && who != neighbours_.end() && who->second == header.client;
      if (!(shares && flood_.is_of_new_round(header)) &&
          !flood_.admits_other(from, header.payload_bytes, message.value().arrived)) {
        dropped_.warn(std::string("ended a connection: ") + FloodGuard::kReason);
        inbox_->disconnect(from);
        return std::nullopt;
      }
      if (shares) return std::move(message.value().frame);
      if (!is_neighbour || header.type != FrameType::hello) continue;
      neighbours_[from] = header.client;
      awaited_.erase(header.client);
    }
  }

  std::optional<Result<Frame>> give_up_on_one() {
    if (awaited_.empty() || Clock::now() - began_ <= patience_) return std::nullopt;
    return Fault{FaultKind::disconnected,
                 "it has not connected to " + inbox_->endpoint() + " within " + shortest(patience_.count()) + " s",
                 static_cast<Rank>(awaited_.extract(awaited_.begin()).value())};
  }

  Transport& recorder_;
  std::unique_ptr<Transport> inbox_;
  std::uint64_t run_id_;
  std::chrono::duration<double> patience_;
  Clock::time_point began_ = Clock::now();
  Clock::time_point last_told_ = began_;  // the recorder answers a report soon, or not for a while
  std::set<ClientId> awaited_;  // the neighbours that have not said hello
  std::map<ClientId, std::unique_ptr<Transport>> out_;
  std::map<Rank, ClientId> neighbours_;  // who speaks over a connection of the inbox
  FloodGuard flood_;
  ThrottledWarning dropped_;
};

}  // namespace

std::unique_ptr<PeerNetwork> make_zmq_peers(Transport& recorder, std::unique_ptr<Transport> inbox,
                                            const std::map<ClientId, std::string>& addresses,
                                            const ZmqPeersSettings& settings) {
  return std::make_unique<ZmqPeers>(recorder, std::move(inbox), addresses, settings);
}

}  // namespace gossamer
