// gossamer client, if the clients are peers.
#include "comms/zmq/zmq_peers.h"

#include <deque>

#include "cli/peers.h"
#include "client/intervals.h"
#include "comms/codec.h"
#include "comms/collectives/zmq_link_source.h"
#include "comms/liveness/heartbeat_spacing.h"
#include "comms/messages/final_model.h"
#include "core/error.h"
#include "core/errors/run_ended.h"
#include "core/settings/agreed_digest.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/security.h"
#include "engine/settings/limits.h"
#include "peers/peer_registration.h"
#include "peers/process/peer_process.h"

namespace gossamer {
namespace {

// The run has ended well, or this peer was stopped, before it has met the others.
struct NoRoundIsLeft {};

// A neighbour may fail in its first round, or hear of the end, and leave before this peer has met the others.
// The server knows why, so the peer reads ahead on that connection meanwhile.
class ServerLine final : public ForwardingTransport {
 public:
  using ForwardingTransport::ForwardingTransport;

  void throw_if_run_ended(Clock::time_point deadline) {
    for (;;) {
      Result<Message> item = ForwardingTransport::receive(deadline);
      if (!item && item.fault().kind == FaultKind::timeout) return;
      if (item && item.value().frame.header.type == FrameType::finish) {
        if (!is_failure(item.value().frame)) throw NoRoundIsLeft{};
        throw RunEnded(decode_text(item.value().frame).value_or("no reason"));
      }
      ahead_.push_back(std::move(item));
    }
  }

  Result<Message> receive(Clock::time_point deadline) override {
    if (ahead_.empty()) return ForwardingTransport::receive(deadline);
    Result<Message> first = std::move(ahead_.front());
    ahead_.pop_front();
    return first;
  }

 private:
  std::deque<Result<Message>> ahead_;
};

std::unique_ptr<Link> link_to_peers(const Options& options, const Topology& topology, ZmqEndpoint& endpoint,
                                    ServerLine& server, const Introduction& introduction,
                                    const PeerPlace& place) {
  const auto limit = std::chrono::ceil<std::chrono::milliseconds>(place.patience);
  auto link = endpoint.connect(topology, static_cast<Rank>(introduction.client), introduction.addresses,
                               Link::Clock::now() + limit);
  if (!link) {
    const Fault& fault = link.fault();
    const bool is_invalid = fault.kind == FaultKind::malformed;
    const std::string peer = "client " + std::to_string(fault.peer);
    const std::string reason =
        (is_invalid ? "invalid data from " + peer : peer + " cannot be reached") + " (" + fault.reason + ")";
    if (!is_invalid) server.throw_if_run_ended(Link::Clock::now() + place.word_of_a_loss);
    static_cast<void>(
        server.send(0, encode_text(FrameType::leave, options.digest(), introduction.client, reason)));
    static_cast<void>(server.flush(Link::Clock::now() + kFlushTime));
    throw RunError(reason);
  }
  return at_a_distance(options, std::move(link).value());
}

}  // namespace

int run_peer(Federation& federation, Transport& transport, ClientId client) {
  const Options& options = federation.options;
  const auto topology = topologies().make(options);
  const auto plan = topology->gossip_plan(static_cast<int>(options.integer("data.clients")));
  const std::string listen = options.text("client.listen");
  check_reachable("client.listen", listen, "the other peers");
  ZmqLimits limits = zmq_limits(federation);
  if (plan) {
    limits.needed = {};  // gossip goes on without a neighbour
    space_heartbeats(limits, static_cast<int>(options.integer("data.clients")));
  }
  const auto keys = peer_keys(options);
  const auto timeout = patience(options, "client.server_timeout_s");

  ServerLine server(transport);
  std::optional<ZmqEndpoint> endpoint;
  std::unique_ptr<Transport> inbox;
  PeerPlace place;
  place.is_site = true;
  place.device_seconds = training_of_devices(options, federation.examples_of_clients());
  std::string address;
  if (plan) {
    ZmqServerSettings settings;
    settings.listen = listen;
    settings.insecure = options.flag("security.insecure");
    settings.keys = keys;
    settings.limits = limits;
    inbox = at_a_distance(options, make_zmq_server(settings));
    address = inbox->endpoint();
  } else {
    ZmqLinkSettings settings;
    settings.listen = listen;
    settings.insecure = options.flag("security.insecure");
    settings.keys = keys;
    settings.group = agreed_digest(options);
    settings.heartbeat_interval = limits.heartbeat_interval;
    settings.heartbeat_timeout = limits.heartbeat_timeout;
    settings.while_meeting = [&] {
      if (federation.stop_requested()) throw NoRoundIsLeft{};
      server.throw_if_run_ended(Transport::Clock::now());
    };
    if (membership::min_peers(options) > 0) {
      place.links = make_zmq_link_source(
          settings, [&](std::unique_ptr<Link> link) { return at_a_distance(options, std::move(link)); });
    }
    address = place.links ? place.links->listen() : endpoint.emplace(settings).address();
  }
  PeerProcess process(options, *federation.data);
  PeerRegistration registration(transport, options, *federation.initial->layout, client, address, timeout);
  const auto introduction = registration.run(federation.stop_requested);
  if (!introduction) return 0;
  if (std::ssize(introduction->addresses) != options.integer("data.clients"))
    throw RunError("the server's list of peers: not one address per client");

  std::map<ClientId, std::string> neighbours;
  place.patience = timeout;
  // The server waits for a lost peer first.
  place.word_of_a_loss +=
      limits.needed.kind != NeededPeers::Kind::none ? limits.heartbeat_timeout : limits.resume_timeout;
  if (plan) {
    for (const Rank peer : plan->graph().neighbours[static_cast<std::size_t>(introduction->client)])
      neighbours[peer] = introduction->addresses[static_cast<std::size_t>(peer)];
  } else if (!place.links) {
    try {
      auto link = link_to_peers(options, *topology, *endpoint, server, *introduction, place);
      place.sleeping_link = link.get();
      sum_over(std::move(link), options, *topology, place);
    } catch (const NoRoundIsLeft&) {
      return 0;
    }
  }
  const auto network = make_zmq_peers(server, std::move(inbox), neighbours,
                                      {introduction->client, agreed_digest(options), limits, keys, timeout});
  place.network = network.get();
  place.register_again = [&](std::optional<Round> completed) {
    return registration.run(federation.stop_requested, completed).has_value();
  };
  place.clients = {introduction->client};
  place.stop_requested = federation.stop_requested;
  process.run(std::move(place));
  return 0;
}

}  // namespace gossamer
