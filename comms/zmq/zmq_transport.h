#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "comms/arrivals.h"
#include "comms/payloads/payload_place.h"
#include "comms/transport.h"
#include "comms/web/tls_files.h"

namespace gossamer {

// The peers whose loss would end the run. Both ends of their sessions wait heartbeat_timeout for a new
// connection, and log that.
struct NeededPeers {
  enum class Kind : std::uint8_t { none, client, shard, aggregator };
  Kind kind = Kind::none;
  ClientId first = 0;       // the id of number 0; lower ids are not needed
  std::int64_t enough = 0;  // above 0, nobody is needed while so many others are connected
};

// What both ends of a ZeroMQ connection are told.
struct ZmqLimits {
  // A larger payload is never allocated: the connection that announces one is closed. As long as the model
  // (and the largest update) is; docs/internals/wire_format.md.
  std::uint64_t max_payload_bytes = 0;
  std::size_t queue_frames = 1024;          // waiting for one peer, and received but not yet taken
  std::uint64_t queue_bytes = 1ULL << 30U;  // received but not yet taken; one frame always fits
  // Long payloads that come in at the same time, of all peers; one always fits, the others wait.
  std::uint64_t incoming_bytes = 4ULL << 30U;
  // How often every connected peer gets a heartbeat frame, also while the caller is busy.
  std::chrono::milliseconds heartbeat_interval{5'000};
  // A connection over which no byte has come in for so long is ended.
  std::chrono::milliseconds heartbeat_timeout{60'000};
  // A server ends a connection that takes longer than this plus heartbeat_timeout for one message or one
  // requested chunk; 0: no limit.
  std::chrono::milliseconds crawl_timeout{0};
  std::chrono::milliseconds linger{1'000};  // how long the destructor waits for frames to leave
  // Above 0, a client opens a session: if a message is damaged or the connection breaks, both ends go on over
  // a new connection, and the caller notices nothing. The peer is lost if that takes longer than this.
  std::chrono::milliseconds resume_timeout{0};
  std::chrono::milliseconds progress_interval{10'000};  // transfers that take longer are logged this often
  NeededPeers needed{};
};

// With keys (comms/security/curve_keys.h) a connection is encrypted, and each end knows who the other one is. Both
// ends have them, or neither.
struct ZmqServerKeys {
  std::string secret_key;
  std::filesystem::path clients;  // the folder of public keys that are admitted (comms/security/admitted_keys.h)
  // Clients with ids from here on are other server processes of the run, which have the server's own key.
  ClientId first_server = kUnassignedClient;
};

struct ZmqClientKeys {
  std::string secret_key;
  std::string server_key;  // the server's public one
};

struct ZmqServerSettings {
  std::string listen = "tcp://127.0.0.1:5555";  // or ipc://PATH; port 0 or * takes a free one
  bool insecure = false;                        // security.insecure: may listen beyond loopback
  std::size_t max_peers = 65'536;               // further ones are not heard
  std::optional<ZmqServerKeys> keys{};
  ZmqLimits limits;
  std::shared_ptr<Arrivals> arrivals{};  // told of everything that receive() can give out
  ChoosePlace place{};
  std::optional<TlsFiles> tls{};  // if set, the address may be ws:// or wss:// too
};

struct ZmqClientSettings {
  std::string connect = "tcp://127.0.0.1:5555";
  std::chrono::milliseconds reconnect_min{100};  // back-off between attempts, doubling
  std::chrono::milliseconds reconnect_max{5'000};
  std::optional<ZmqClientKeys> keys{};
  ZmqLimits limits;
  std::shared_ptr<Arrivals> arrivals{};
  ChoosePlace place{};
  std::optional<TlsFiles> tls{};  // if set, the address may be ws:// or wss:// too
  std::string name = "the server";  // of the other end, in messages
};

// The coordinator's end: rank 0. Connections get ranks 1, 2, ... in the order of their first well-formed
// frame, and no rank is given twice: a client that connects anew is another peer. endpoint() has the port
// that was taken. With keys a client is heard in its own name only; other frames are dropped, and a hello is
// answered by refuse. Throws ConfigError for a malformed address and for one beyond loopback without keys or
// `insecure`, TransportError if it cannot be bound, and as AdmittedKeys does.
std::unique_ptr<Transport> make_zmq_server(const ZmqServerSettings& settings);

// A client's end; the server is rank 0 and self() is 1 (the rank it has at the server is the server's
// affair). Returns at once and connects in the background, again and again. Frames sent before there is a
// connection wait for it; when a connection breaks, what waited is dropped, receive() reports `disconnected`
// once, and what is sent next (say, hello) is the first to go over the next connection. Throws ConfigError
// for a malformed address. If the server does not admit this client's key, or only one of the two has keys,
// send() and receive() throw ConfigError from then on.
std::unique_ptr<Transport> make_zmq_client(const ZmqClientSettings& settings);

}  // namespace gossamer
