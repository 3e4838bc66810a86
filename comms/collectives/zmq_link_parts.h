#pragma once

#include <atomic>
#include <deque>
#include <optional>
#include <utility>
#include <zmq.hpp>

#include "comms/bell.h"
#include "comms/collectives/shared_lane.h"
#include "comms/collectives/zmq_link.h"
#include "comms/liveness/tcp_watch.h"
#include "comms/security/zap_handler.h"
#include "comms/zmq_route.h"
#include "comms/zmq_socket.h"
#include "core/error.h"

// The two ends of zmq_link.cpp: the socket that all peers send to, and what it knows of each of them.
namespace gossamer {

inline bool is_tcp(const ZmqAddress& address) { return address.text.starts_with("tcp://"); }

struct ZmqEndpoint::Socket {
  explicit Socket(const ZmqLinkSettings& given)
      : settings(given),
        context(given.keys ? 2 : 1),
        zap(given.keys ? std::make_unique<ZapHandler>(context, *given.keys) : nullptr),
        in(context, zmq::socket_type::pull),
        monitor(context, in, ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED),
        watch(given.heartbeat_timeout) {
    const ZmqAddress parsed = bindable(parse_zmq_address("listen", settings.listen));
    if (!parsed.loopback && !zap && !settings.insecure) {
      throw ConfigError("listen = " + settings.listen +
                        ": listening beyond loopback needs security.key_file and security.clients (gossamer "
                        "keygen makes them) or security.insecure = true");
    }
    in.set(zmq::sockopt::rcvhwm, 0);  // credits bound what a peer may send
    in.set(zmq::sockopt::maxmsgsize, message_limit(settings.link.segment_bytes, zap != nullptr));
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
    // One thread decrypts while the other encrypts.
    if (settings.keys) socket.set(zmq::sockopt::affinity, std::uint64_t{&socket == &in ? 1U : 2U});
    if (&socket == &in && is_tcp(at)) return;
    socket.set(zmq::sockopt::heartbeat_ivl, zmq_milliseconds(settings.heartbeat_interval));
    socket.set(zmq::sockopt::heartbeat_timeout,
               is_tcp(at) ? 0 : zmq_milliseconds(settings.heartbeat_timeout));
  }

  ClientId client_at(Rank rank) const {
    return clients.empty() ? rank : clients[static_cast<std::size_t>(rank)];
  }

  ZmqLinkSettings settings;
  std::vector<ClientId> clients;  // by rank; empty: the ranks themselves
  zmq::context_t context;
  std::unique_ptr<ZapHandler> zap;  // null without keys; outlives the socket
  zmq::socket_t in;
  ZmqMonitor monitor;
  TcpWatch watch;
  bool counts_bytes = false;
  std::string address;
};

// How many segments libzmq's I/O thread has let go; it rings for a caller that waits for that.
struct LetGo {
  std::atomic<std::uint64_t> count{0};
  std::atomic<bool>* awaited = nullptr;
  Bell* bell = nullptr;

  static void one(void*, void* self) {
    auto* const let_go = static_cast<LetGo*>(self);
    let_go->count.fetch_add(1);
    if (let_go->awaited->exchange(false)) let_go->bell->ring();
  }
};

struct ZmqLinkPeer {
  explicit ZmqLinkPeer(zmq::context_t& context) : out(context, zmq::socket_type::push) {}

  bool has_next() const noexcept { return !arrived.empty() && !arrived.front().empty(); }
  bool writes_to_inbox() const noexcept { return inbox && inbox->moves_of_other() > 0; }

  zmq::socket_t out;
  std::unique_ptr<SharedLane> inbox, outbox;  // either may be null
  std::deque<zmq::message_t> arrived;         // an empty one stands for a damaged one
  std::deque<zmq::message_t> kept;            // with `resends`: those that it has not consumed
  int damages = 0;                            // since all that arrived was last whole
  std::uint64_t sent = 0;                     // segments, of which ...
  std::uint64_t consumed = 0;                 // ... it says it is done with so many
  std::uint64_t received = 0;                 // segments, of which ...
  std::uint64_t read = 0;                     // ... we are done with so many, ...
  std::uint64_t announced = 0;                // ... and have said of so many
  std::uint64_t settled = 0;                  // the part of let_go that is counted
  LetGo let_go;
  // Since when an announced segment is awaited, and how many bytes its connection had brought by then.
  std::optional<std::pair<Link::Clock::time_point, std::uint64_t>> expected;
  bool is_over_tcp = false;
  bool greeted = false, greets = false, left = false, lost = false;
};

}  // namespace gossamer
