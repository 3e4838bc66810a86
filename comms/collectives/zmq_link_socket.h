#pragma once

#include <pthread.h>
#include <sys/socket.h>

#include <future>
#include <zmq.hpp>

#include "comms/collectives/zmq_link.h"
#include "comms/liveness/heartbeat_spacing.h"
#include "comms/liveness/tcp_watch.h"
#include "comms/security/zap_handler.h"
#include "comms/zmq/zmq_route.h"
#include "comms/zmq/zmq_socket.h"
#include "core/error.h"

namespace gossamer {

inline bool is_tcp(const ZmqAddress& address) { return address.text.starts_with("tcp://"); }

// Starts libzmq's threads. On a network each packet wakes them, and with the default policy they would
// interrupt training hundreds of times per step. They inherit SCHED_BATCH, and so wait for a free core or
// their turn.
inline zmq::context_t context_for(const ZmqLinkSettings& settings) {
  constexpr int kMostSockets = 65'535;  // libzmq's limit; a peer has one socket for each other peer
  zmq::context_t context(settings.keys ? 2 : 1, kMostSockets);
  if (parse_zmq_address("listen", settings.listen).loopback) return context;
  std::async(std::launch::async, [&] {
    const sched_param none{};
    pthread_setschedparam(pthread_self(), SCHED_BATCH, &none);  // if it is refused, only speed suffers
    const zmq::socket_t first(context, zmq::socket_type::pair);
  }).get();
  return context;
}

// The listening socket of a ZeroMQ link, to which all peers send.
struct ZmqEndpoint::Socket {
  explicit Socket(const ZmqLinkSettings& given)
      : settings(given),
        context(context_for(given)),
        zap(given.keys ? std::make_unique<ZapHandler>(context, *given.keys) : nullptr),
        in(context, zmq::socket_type::pull),
        monitor(context, in, ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED),
        watch(given.heartbeat_timeout) {
    const ZmqAddress parsed = bindable_address(parse_zmq_address("listen", settings.listen));
    if (!parsed.loopback && !zap && !settings.insecure) {
      throw ConfigError("listen = " + settings.listen +
                        ": listening beyond loopback needs security.key_file and security.clients (gossamer "
                        "keygen makes them) or security.insecure = true");
    }
    in.set(zmq::sockopt::rcvhwm, 0);  // no queue limit: credits already bound what a peer sends
    in.set(zmq::sockopt::maxmsgsize, message_limit(settings.link.segment_bytes, zap != nullptr));
    in.set(zmq::sockopt::backlog, SOMAXCONN);  // all peers connect at once
    if (settings.keys) use_keys(in, *settings.keys);
    in.set(zmq::sockopt::ipv6, parsed.ipv6);
    configure(in, parsed);
    counts_bytes = is_tcp(parsed);
    watch.allow_any_length();
    try {
      monitor.bind(parsed.text);
    } catch (const zmq::error_t& error) {
      throw TransportError("listen = " + settings.listen + ": " + error.what());
    }
    address = in.get(zmq::sockopt::last_endpoint);
  }

  // libzmq's own time-out sees whole messages only, and a segment may take longer on a slow line. So over TCP
  // its heartbeats just keep bytes coming while the caller trains, and `watch` counts the bytes.
  void configure(zmq::socket_t& socket, const ZmqAddress& at) const {
    socket.set(zmq::sockopt::linger, zmq_milliseconds(settings.linger));
    // Use separate I/O threads for the two directions, so that decryption and encryption run in parallel.
    if (settings.keys) socket.set(zmq::sockopt::affinity, std::uint64_t{&socket == &in ? 1U : 2U});
    if (&socket == &in && is_tcp(at)) return;
    socket.set(zmq::sockopt::heartbeat_ivl, zmq_milliseconds(settings.heartbeat_interval));
    socket.set(zmq::sockopt::heartbeat_timeout,
               is_tcp(at) ? 0 : zmq_milliseconds(settings.heartbeat_timeout));
  }

  // Call it before connecting.
  void space_heartbeats(int world_size) {
    gossamer::space_heartbeats(settings, world_size);
    watch = TcpWatch(settings.heartbeat_timeout);
    watch.allow_any_length();
  }

  ClientId client_at(Rank rank) const {
    return clients.empty() ? rank : clients[static_cast<std::size_t>(rank)];
  }

  ZmqLinkSettings settings;
  std::vector<ClientId> clients;  // the client id of each rank; empty if ids equal ranks
  zmq::context_t context;
  std::unique_ptr<ZapHandler> zap;  // null without keys; outlives the socket
  zmq::socket_t in;
  ZmqMonitor monitor;
  TcpWatch watch;
  bool counts_bytes = false;
  std::string address;
};

}  // namespace gossamer
