#include "peers/peer_registration.h"

#include "client/intervals.h"
#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"

namespace gossamer {

PeerRegistration::PeerRegistration(Transport& transport, const Options& options,
                                   const ParameterLayout& layout, ClientId client, std::string address,
                                   std::chrono::duration<double> patience)
    : transport_(transport),
      hello_{agreed_digest(options), layout.fingerprint()},
      address_(std::move(address)),
      handshake_({client}, patience, Transport::Clock::now()) {}

std::optional<Introduction> PeerRegistration::run(const std::function<bool()>& stop_requested,
                                                  std::optional<Round> completed) {
  using Clock = Transport::Clock;
  ClientId client = handshake_.clients().front();
  handshake_.start_anew(client);
  handshake_.renew_patience(Clock::now());
  for (;;) {
    const Clock::time_point now = Clock::now();
    if (stop_requested()) return std::nullopt;
    if (handshake_.is_out_of_patience(now, transport_.last_heard()))
      throw RunError(handshake_.silence("the server at " + transport_.endpoint()));
    for (const auto& due : handshake_.due(now)) static_cast<void>(transport_.send(due.to, due.frame(hello_)));
    const auto message = transport_.receive(now + kPollInterval);
    handshake_.hear(message, Clock::now());
    if (!message) {
      if (message.fault().kind == FaultKind::malformed)
        log_warning("dropped a frame: " + message.fault().reason);
      continue;
    }
    const Frame& frame = message.value().frame;
    switch (frame.header.type) {
      case FrameType::welcome: {
        client = frame.header.client;
        Frame answer = encode_text(FrameType::address, frame.header.run_id, client, address_);
        answer.header.round = completed ? *completed + 1 : 0;
        static_cast<void>(transport_.send(0, answer));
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
