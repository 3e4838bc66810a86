#include "comms/zmq/zmq_greeting.h"

#include <string>
#include <string_view>

namespace gossamer {

std::optional<bool> server_has_keys(zmq::context_t& context, const ZmqAddress& address,
                                    std::chrono::milliseconds patience) {
  // ZMTP 3: a signature and the major version, which make the server send its whole greeting.
  constexpr std::string_view kOpening{"\xff\0\0\0\0\0\0\0\0\x7f\x03", 11};
  constexpr std::size_t kMechanismAt = 12, kMechanismBytes = 20;

  zmq::socket_t socket(context, zmq::socket_type::stream);
  socket.set(zmq::sockopt::linger, 0);
  socket.set(zmq::sockopt::ipv6, address.ipv6);
  socket.set(zmq::sockopt::reconnect_ivl, -1);
  socket.connect(address.text);

  const auto deadline = std::chrono::steady_clock::now() + patience;
  std::string greeting;
  for (bool opened = false; greeting.size() < kMechanismAt + kMechanismBytes;) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left.count() <= 0) return std::nullopt;
    socket.set(zmq::sockopt::rcvtimeo, zmq_milliseconds(left));
    zmq::message_t peer, bytes;
    try {
      if (!socket.recv(peer) || !socket.recv(bytes)) return std::nullopt;
      if (!opened && !(socket.send(peer, zmq::send_flags::sndmore | zmq::send_flags::dontwait) &&
                       socket.send(zmq::buffer(kOpening), zmq::send_flags::dontwait)))
        return std::nullopt;
    } catch (const zmq::error_t&) {  // a signal, or the connection is gone
      return std::nullopt;
    }
    if (opened && bytes.empty()) return std::nullopt;  // the server has closed the connection
    opened = true;
    greeting += bytes.to_string_view();
  }
  const std::string mechanism =
      greeting.substr(kMechanismAt, greeting.find('\0', kMechanismAt) - kMechanismAt);
  if (mechanism != "CURVE" && mechanism != "NULL") return std::nullopt;
  return mechanism == "CURVE";
}

const char* key_mismatch_message(bool client_has_keys) noexcept {
  return client_has_keys
             ? "the server has no keys, and this process has; start it with security.key_file and "
               "security.clients"
             : "the server admits only clients with keys; give security.key_file and security.server_key";
}

}  // namespace gossamer
