// gossamer edge: the upper layers of a saved model, for devices that predict.
#include <utility>

#include "cli/commands.h"
#include "cli/stages/cut_prediction.h"
#include "cli/stop_signal.h"
#include "client/intervals.h"
#include "comms/liveness/link_news.h"
#include "comms/zmq/zmq_socket.h"
#include "core/error.h"
#include "core/logging.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/security.h"
#include "engine/settings/limits.h"

namespace gossamer {

DevicePredictor::QueryEdge connect_to_edge(const Options& options, const std::string& address,
                                           std::uint64_t most_payload_bytes) {
  static_cast<void>(parse_zmq_address("--edge", address));
  ZmqClientSettings settings;
  settings.connect = address;
  settings.keys = client_keys(options);
  settings.limits = zmq_limits(options, most_payload_bytes);
  // Use no session resumption, since a query can simply be repeated.
  settings.limits.resume_timeout = {};
  const std::shared_ptr<Transport> transport = at_a_distance(options, make_zmq_client(settings));
  return [transport, timeout = patience(options, "client.server_timeout_s"),
          silence = "no answer from the edge at " + address + " for client.server_timeout_s = " +
                    options.raw("client.server_timeout_s")](const Frame& question) {
    auto progress = Transport::Clock::now();
    std::string cause;
    for (bool is_sent = false; Transport::Clock::now() - progress < timeout;) {
      if (!is_sent) is_sent = transport->send(0, question).ok();
      Result<Message> received = transport->receive(Transport::Clock::now() + kPollInterval);
      if (received && is_answer_to(received.value().frame.header, question.header))
        return std::move(received).value().frame;
      if (!received && received.fault().kind == FaultKind::disconnected) is_sent = false;
      if (shows_payload_progress(received)) progress = Transport::Clock::now();
      cause = cause_in(received);
    }
    throw RunError(silence + cause);
  };
}

int edge_command(const CommandLine& line) {
  StopSignal stop;  // must be made before the first thread
  const CutModel cut(line, describe_saved_model(line, line.extra.at("model"), false));
  const Options& options = cut.options();
  EdgePredictor edge = cut.edge();
  ZmqServerSettings settings;
  settings.listen = options.text("server.listen");
  settings.insecure = options.flag("security.insecure");
  settings.keys = server_keys(options);
  settings.limits = zmq_limits(options, cut.most_payload_bytes());
  if (line.dry_run) return 0;
  const auto transport = at_a_distance(options, make_zmq_server(settings));
  log_info("listening on " + transport->endpoint() +
           " for devices with split.cut = " + options.text("split.cut"));
  while (!stop.requested()) {
    const Result<Message> received = transport->receive(Transport::Clock::now() + kPollInterval);
    // Ignore a failed send, since a device that has lost its connection asks again.
    if (received && crosses_cut(received.value().frame.header.type))
      static_cast<void>(transport->send(received.value().from, edge.answer(received.value().frame)));
  }
  return 0;
}

}  // namespace gossamer
