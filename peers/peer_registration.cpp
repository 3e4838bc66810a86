#include "peers/peer_registration.h"

#include "client/intervals.h"
#include "comms/codec.h"
#include "comms/joining/handshake.h"
#include "comms/peer_codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"

namespace gossamer {
std::optional<Introduction> register_peer(Transport& transport, const Options& options,
                                          const ParameterLayout& layout, ClientId client,
                                          const std::string& address, std::chrono::duration<double> patience,
                                          const std::function<bool()>& stop_requested) {
  return register_peer(transport, options, layout, client, address, patience, stop_requested, std::nullopt);
}

std::optional<Introduction> register_peer(Transport& transport, const Options& options,
                                          const ParameterLayout& layout, ClientId client,
                                          const std::string& address, std::chrono::duration<double> patience,
                                          const std::function<bool()>& stop_requested,
                                          std::optional<Round> completed) {
  using Clock = Transport::Clock;
  const Hello hello{agreed_digest(options), layout.fingerprint()};
  Handshake handshake({client}, patience, Clock::now());
  for (;;) {
    const Clock::time_point now = Clock::now();
    if (stop_requested()) return std::nullopt;
    if (handshake.is_out_of_patience(now, transport.last_heard()))
      throw RunError(handshake.silence("the server at " + transport.endpoint()));
    for (const auto& due : handshake.due(now)) static_cast<void>(transport.send(due.to, due.frame(hello)));
    const auto message = transport.receive(now + kPollInterval);
    handshake.hear(message, Clock::now());
    if (!message) {
      if (message.fault().kind == FaultKind::malformed)
        log_warning("dropped a frame: " + message.fault().reason);
      continue;
    }
    const Frame& frame = message.value().frame;
    switch (frame.header.type) {
      case FrameType::welcome: {
        client = frame.header.client;
        Frame answer = encode_text(FrameType::address, frame.header.run_id, client, address);
        answer.header.round = completed ? *completed + 1 : 0;
        static_cast<void>(transport.send(0, answer));
        break;
      }
      case FrameType::roster: {
        auto roster = decode_roster(frame);
        if (!roster) throw RunError("the server's list of peers: " + roster.fault().reason);
        return Introduction{client, std::move(roster).value()};
      }
      case FrameType::refuse:
        throw ConfigError("refused by the server: " + decode_text(frame).value_or("no reason"));
      case FrameType::finish:
        if (completed && !is_failure(frame)) return std::nullopt;
        throw RunError("the run is over before it began: " + decode_text(frame).value_or("no reason"));
      default:
        break;
    }
  }
}

}  // namespace gossamer
