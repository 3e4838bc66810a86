#include "comms/zmq/zmq_hub.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "comms/liveness/link_news.h"

namespace gossamer {
namespace {

class Hub final : public ZmqHub {
 public:
  explicit Hub(std::optional<ZmqServerSettings> listen) {
    if (!listen) return;
    listen->arrivals = arrivals_;
    own_ = make_zmq_server(*listen);
  }

  void connect(ZmqClientSettings settings) override {
    settings.arrivals = arrivals_;
    servers_.push_back(make_zmq_client(settings));
  }

  void replace(Rank rank, std::optional<ZmqClientSettings> settings) override {
    const auto place = static_cast<std::size_t>(rank);
    servers_.resize(std::max(servers_.size(), place + 1));
    servers_[place].reset();
    if (!settings) return;
    settings->arrivals = arrivals_;
    servers_[place] = make_zmq_client(*settings);
  }

  Rank self() const noexcept override { return -1; }  // no frame is to itself
  std::string endpoint() const override {
    if (own_) return own_->endpoint();
    return servers_.empty() ? std::string() : servers_.front()->endpoint();
  }

  Clock::time_point last_heard() const noexcept override {
    Clock::time_point last{};
    for (const auto& server : servers_) {
      if (server) last = std::max(last, server->last_heard());
    }
    return last;
  }

  bool has_heard(Rank peer, Clock::time_point since) const override {
    const bool is_server = peer >= 0 && static_cast<std::size_t>(peer) < servers_.size();
    return is_server || !own_ || own_->has_heard(own_rank(peer), since);
  }

  bool is_sending() const override {
    const auto sends = [](const auto& one) { return one && one->is_sending(); };
    return sends(own_) || std::ranges::any_of(servers_, sends);
  }

  Result<Message> receive(Clock::time_point deadline) override {
    for (;;) {
      const std::uint64_t known = arrivals_->count();
      const std::size_t places = servers_.size() + (own_ ? 1 : 0);
      Fault silence{FaultKind::timeout, "nothing arrived"};
      for (std::size_t i = 0; i < places; ++i) {
        turn_ = (turn_ + 1) % places;
        auto message = look_at(turn_);
        if (message || message.fault().kind != FaultKind::timeout) return message;
        if (!cause_in(message).empty()) silence = message.fault();
      }
      if (!arrivals_->wait_beyond(known, deadline)) return silence;
    }
  }

  void disconnect(Rank peer) override {
    if (own_ && own_rank(peer) >= 1) own_->disconnect(own_rank(peer));
  }

  Result<std::monostate> flush(Clock::time_point deadline) override {
    Result<std::monostate> all = std::monostate{};
    if (own_) all = own_->flush(deadline);
    for (const auto& server : servers_) {
      if (!server) continue;
      if (auto one = server->flush(deadline); !one) all = std::move(one);
    }
    return all;
  }

 private:
  // A server's own first client is its rank 1.
  Rank own_rank(Rank rank) const { return rank - static_cast<Rank>(servers_.size()) + 1; }

  Result<Message> look_at(std::size_t place) {
    const bool is_server = place < servers_.size();
    if (is_server && !servers_[place]) return Fault{FaultKind::timeout, "nothing arrived"};
    auto message = (is_server ? servers_[place] : own_)->receive(Clock::time_point{});
    const auto rank = [&](Rank there) {
      if (is_server) return static_cast<Rank>(place);
      return there < 1 ? -1 : there + static_cast<Rank>(servers_.size()) - 1;
    };
    if (message) {
      message.value().from = rank(message.value().from);
      return message;
    }
    Fault fault = message.fault();
    fault.peer = rank(fault.peer);
    return fault;
  }

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    if (to >= 0 && static_cast<std::size_t>(to) < servers_.size() && servers_[static_cast<std::size_t>(to)])
      return servers_[static_cast<std::size_t>(to)]->send(0, frame);
    if (own_ && own_rank(to) >= 1) return own_->send(own_rank(to), frame);
    return Fault{FaultKind::disconnected, "rank " + std::to_string(to) + " is not connected", to};
  }

  const std::shared_ptr<Arrivals> arrivals_ = std::make_shared<Arrivals>();
  std::vector<std::unique_ptr<Transport>> servers_;
  std::unique_ptr<Transport> own_;
  std::size_t turn_ = 0;
};

}  // namespace

std::unique_ptr<ZmqHub> make_zmq_hub(std::optional<ZmqServerSettings> listen) {
  return std::make_unique<Hub>(std::move(listen));
}

}  // namespace gossamer
