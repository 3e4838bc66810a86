#include "pipeline/split/device_transport.h"

#include <algorithm>
#include <map>
#include <utility>

#include "client/intervals.h"
#include "core/error.h"

namespace gossamer {
namespace {

class EdgeTransport final : public ForwardingTransport {
 public:
  EdgeTransport(std::unique_ptr<Transport> transport, std::shared_ptr<SplitEdge> edge)
      : ForwardingTransport(*transport), transport_(std::move(transport)), edge_(std::move(edge)) {}

  Result<Message> receive(Clock::time_point deadline) override {
    for (;;) {
      Result<Message> received = ForwardingTransport::receive(deadline);
      if (!received || !is_from_device(received.value())) return received;
      // Ignore a failed send, which the next receive() reports.
      static_cast<void>(forward(received.value().from, edge_->answer(received.value().frame)));
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "nothing but activations"};
    }
  }

 private:
  bool is_from_device(const Message& message) const {
    const auto found = ranks_.find(message.frame.header.client);
    return crosses_cut(message.frame.header.type) && found != ranks_.end() && found->second == message.from;
  }

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    if (frame.header.type == FrameType::model) ranks_[frame.header.client] = to;
    return forward(to, frame);
  }

  std::unique_ptr<Transport> transport_;
  std::shared_ptr<SplitEdge> edge_;
  std::map<ClientId, Rank> ranks_;
};

bool ends_wait_for_answer(const Result<Message>& received, const FrameHeader& question) {
  // Of all faults only a disconnection ends the wait. If the answer itself is dropped, the connection is
  // closed too.
  if (!received) return received.fault().kind == FaultKind::disconnected;
  const FrameHeader& header = received.value().frame.header;
  return header.type == FrameType::finish || header.type == FrameType::refuse ||
         (header.type == FrameType::rejected && header.client == question.client &&
          is_out(received.value().frame));
}

}  // namespace

std::unique_ptr<Transport> make_edge_transport(std::unique_ptr<Transport> transport,
                                               std::shared_ptr<SplitEdge> edge) {
  return std::make_unique<EdgeTransport>(std::move(transport), std::move(edge));
}

DeviceTransport::DeviceTransport(Transport& transport, std::chrono::seconds patience,
                                 std::function<bool()> stop_requested)
    : ForwardingTransport(transport), patience_(patience), stop_requested_(std::move(stop_requested)) {}

std::optional<Frame> DeviceTransport::ask(const Frame& question) {
  // Send no question if a message that was kept during an earlier ask() has already ended the work.
  if (std::ranges::any_of(kept_,
                          [&](const auto& kept) { return ends_wait_for_answer(kept, question.header); }) ||
      !forward(0, question))
    return std::nullopt;
  const Clock::time_point asked = Clock::now();
  while (!stop_requested_()) {
    Result<Message> received = ForwardingTransport::receive(Clock::now() + kPollInterval);
    if (received && is_answer_to(received.value().frame.header, question.header))
      return std::move(received).value().frame;
    const bool ends = ends_wait_for_answer(received, question.header);
    if (received ? received.value().frame.header.type != FrameType::heartbeat
                 : received.fault().kind != FaultKind::timeout)
      kept_.push_back(std::move(received));
    if (ends) break;
    if (Clock::now() - std::max(asked, last_heard()) > patience_)
      throw RunError("no answer from the edge at " + endpoint() + " for " +
                     std::to_string(patience_.count()) + " s (client.server_timeout_s)");
  }
  return std::nullopt;
}

Result<Message> DeviceTransport::receive(Clock::time_point deadline) {
  if (kept_.empty()) return ForwardingTransport::receive(deadline);
  Result<Message> first = std::move(kept_.front());
  kept_.pop_front();
  return first;
}

DeviceEnd serve_as_device(const Options& options, SplitDevice& device, Transport& transport,
                          SessionSettings settings, HostedData data,
                          const std::function<bool()>& stop_requested) {
  DeviceTransport line(transport, settings.patience, stop_requested);
  ClientHost host(options, device.journey(), std::move(data));
  ClientSession session(host, line, std::move(settings));
  while (!session.end()) {
    if (stop_requested()) {
      session.leave("stopped by a signal");
      return {"signal"};
    }
    const auto work = session.next(Transport::Clock::now() + kPollInterval);
    if (!work) continue;
    // Do not poll session.called_off(): it would hide a lost connection, and ask() would wait on a new one.
    auto update = device.train(*work, [&](const Frame& question) { return line.ask(question); });
    if (update) session.submit(*work, *std::move(update));
    host.forget_updates();
  }
  return {*session.end(), session.is_out()};
}

}  // namespace gossamer
