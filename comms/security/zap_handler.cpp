#include "comms/security/zap_handler.h"

#include <array>
#include <string_view>
#include <vector>

#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_socket.h"

namespace gossamer {
namespace {

// A request has a version, an id, a domain, an address, a routing id, a mechanism and a key.
constexpr std::size_t kIdPart = 1;
constexpr std::size_t kAddressPart = 3;
constexpr std::size_t kMechanismPart = 5;
constexpr std::size_t kKeyPart = 6;
constexpr std::size_t kRequestParts = 7;
constexpr std::size_t kKeyBytes = 32;

std::vector<zmq::message_t> receive_all(zmq::socket_t& socket, zmq::message_t first) {
  std::vector<zmq::message_t> parts;
  parts.push_back(std::move(first));
  while (parts.back().more()) {
    zmq::message_t part;
    receive_zmq_part(socket, part);
    parts.push_back(std::move(part));
  }
  return parts;
}

// Returns the public key in a ZAP request; empty if the request is not about a CURVE key.
std::string public_key_of_request(const std::vector<zmq::message_t>& request) {
  if (request.size() != kRequestParts || request[kMechanismPart].to_string_view() != "CURVE" ||
      request[kKeyPart].size() != kKeyBytes)
    return {};
  std::array<char, kCurveKeyCharacters + 1> text{};
  zmq_z85_encode(text.data(), request[kKeyPart].data<std::uint8_t>(), kKeyBytes);
  return {text.data(), kCurveKeyCharacters};
}

}  // namespace

ZapHandler::ZapHandler(zmq::context_t& context, const ZmqServerKeys& keys)
    : keys_(keys.clients, curve_pair_of(keys.secret_key).public_key, keys.first_server),
      socket_(context, zmq::socket_type::rep) {
  socket_.set(zmq::sockopt::linger, 0);
  socket_.bind("inproc://zeromq.zap.01");
}

void ZapHandler::answer() {
  zmq::message_t first;
  while (socket_.recv(first, zmq::recv_flags::dontwait)) {
    const auto request = receive_all(socket_, std::move(first));
    const std::string public_key = public_key_of_request(request);
    const bool admitted = !public_key.empty() && keys_.admits(public_key);
    if (!admitted && request.size() > kAddressPart)
      refusals_.warn("refused a connection from " + request[kAddressPart].to_string() + ": its key " +
                     public_key + " is not in " + keys_.folder().string());
    const std::array<std::string_view, 6> reply{
        "1.0",
        request.size() > kIdPart ? request[kIdPart].to_string_view() : std::string_view(),
        admitted ? "200" : "400",
        admitted ? "OK" : "unknown key",
        admitted ? std::string_view(public_key) : std::string_view(),
        ""};
    for (std::size_t i = 0; i < reply.size(); ++i)
      (void)socket_.send(zmq::buffer(reply[i]),
                         i + 1 < reply.size() ? zmq::send_flags::sndmore : zmq::send_flags::none);
    first = zmq::message_t();
  }
}

}  // namespace gossamer
