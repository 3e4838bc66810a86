#include "comms/collectives/message_exchange.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <stdexcept>
#include <utility>

#include "comms/collectives/message_pass.h"

namespace gossamer {

class MessageExchange::State {
 public:
  explicit State(std::unique_ptr<Link> link) : link_(std::move(link)) {}

  ExchangeBytes take_bytes() noexcept { return std::exchange(bytes_, {}); }
  void time_with(Stopwatch& stopwatch) noexcept { stopwatch_ = &stopwatch; }

  std::size_t under_way() const noexcept { return passes_.size(); }

  void start(const Routes& routes, MessageHandler& handler) {
    passes_.emplace_back(routes, handler, bytes_, stopwatch_);
  }

  Result<bool> progress() {
    if (fault_) return *fault_;
    bool any = false;
    for (bool moved = true; moved; any = any || moved) {
      // In each direction only the oldest unfinished collective moves, so the link's segments keep their order.
      const auto sending = std::ranges::find_if_not(passes_, &MessagePass::sent);
      const auto receiving = std::ranges::find_if_not(passes_, &MessagePass::received);
      moved = sending != passes_.end() && sending->send_some(*link_);
      const auto received = receiving != passes_.end() ? receiving->receive_some(*link_) : false;
      if (!received) fault_ = received.fault();
      if (fault_) return *fault_;
      moved = moved || received.value();
      for (; !passes_.empty() && passes_.front().sent() && passes_.front().received(); moved = true)
        passes_.pop_front();
    }
    if (passes_.empty() && !link_->owes()) return true;
    if (!any) {
      const auto going =
          link_->pause(passes_.empty() ? -1 : passes_.front().awaited(), 0, Clock::time_point{});
      if (!going) fault_ = going.fault();
      if (fault_) return *fault_;
    }
    return false;
  }

 private:
  std::unique_ptr<Link> link_;
  std::deque<MessagePass> passes_;
  ExchangeBytes bytes_;
  std::optional<Fault> fault_;
  Stopwatch* stopwatch_ = nullptr;
};

MessageExchange::MessageExchange(std::unique_ptr<Link> link)
    : state_(std::make_unique<State>(std::move(link))) {}
MessageExchange::~MessageExchange() = default;

void MessageExchange::time_with(Stopwatch& stopwatch) noexcept { state_->time_with(stopwatch); }
void MessageExchange::start(const Routes& routes, MessageHandler& handler) { state_->start(routes, handler); }
Result<bool> MessageExchange::progress() { return state_->progress(); }
std::size_t MessageExchange::under_way() const noexcept { return state_->under_way(); }
ExchangeBytes MessageExchange::take_bytes() noexcept { return state_->take_bytes(); }

Result<std::monostate> exchange_in_process(std::span<const Routes> routes,
                                           std::span<MessageHandler* const> handlers,
                                           const std::function<void(Rank, Rank, std::size_t)>& sent,
                                           const std::function<void()>& ended) {
  for (std::size_t stage = 0; stage < routes[0].stages.size(); ++stage) {
    std::map<std::pair<Rank, Rank>, SharedBytes> mail;
    for (std::size_t rank = 0; rank < routes.size(); ++rank) {
      const auto from = static_cast<Rank>(rank);
      for (const Send& send : routes[rank].stages[stage].sends) {
        SharedBytes message = handlers[rank]->outgoing(stage, send);
        const std::size_t prefix = handlers[rank]->known_bytes(stage, send.chunk) ? 0 : kMessagePrefixBytes;
        sent(from, send.to, prefix + message.size());
        if (!mail.try_emplace({from, send.to}, std::move(message)).second)
          throw std::logic_error("routes: two sends to one peer in a stage");
      }
    }
    for (std::size_t rank = 0; rank < routes.size(); ++rank) {
      for (const Receive& receive : routes[rank].stages[stage].receives) {
        auto message = mail.extract({receive.from, static_cast<Rank>(rank)});
        if (message.empty()) throw std::logic_error("routes: a receive without its send");
        if (auto taken = handlers[rank]->take(stage, receive, std::move(message.mapped())); !taken)
          return taken;
      }
    }
    if (!mail.empty()) throw std::logic_error("routes: a send that nobody receives");
    ended();
  }
  return std::monostate{};
}

}  // namespace gossamer
