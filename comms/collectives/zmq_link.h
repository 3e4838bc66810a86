#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "comms/collectives/link.h"
#include "comms/zmq/zmq_transport.h"

namespace gossamer {

struct ZmqLinkSettings {
  std::string listen = "tcp://127.0.0.1:*";  // or ipc://PATH; port * takes a free one
  bool insecure = false;                     // security.insecure: may listen beyond loopback
  // This rank's own, and the folder with those of the others: rank r's is r.pub. All ranks have keys, or
  // none.
  std::optional<ZmqServerKeys> keys{};
  std::uint64_t group = 0;  // messages of another group are dropped
  LinkSettings link{std::size_t{256} << 10U, 16};
  std::chrono::milliseconds heartbeat_interval{5'000};
  std::chrono::milliseconds heartbeat_timeout{60'000};  // a peer that is silent for so long is gone
  std::chrono::milliseconds linger{1'000};              // how long the destructor waits for messages to leave
  std::function<void()> while_meeting{};  // called at least once per second while connect() waits; may throw
  // Segments are copied and kept, so that one with a damaged payload is sent again. The sender must go on
  // calling the link until its peers have their sums. All ranks agree on it.
  bool resends = false;
  // If all ranks are on this machine, segments get neither checksums nor copies. All ranks agree on it.
  bool trusts_loopback = false;
  // Segments from a rank that listens at the same IP address pass through shared memory, if it can open that.
  bool shares_memory = false;
};

// A rank's place among peers that exchange segments over ZeroMQ: first it listens, then, when everybody knows
// everybody's address (how is the caller's affair), it connects to the peers that its topology names.
// libzmq's I/O thread moves the bytes, to and from memory of its own, but sends segments that stay from where
// they lie: after a fault the caller's memory is free when the link is destroyed.
class ZmqEndpoint {
 public:
  // Throws ConfigError for a malformed address and for one beyond loopback without keys or `insecure`,
  // TransportError if it cannot be bound, and as AdmittedKeys does.
  explicit ZmqEndpoint(const ZmqLinkSettings& settings);
  ~ZmqEndpoint();
  ZmqEndpoint(ZmqEndpoint&&) noexcept;
  ZmqEndpoint& operator=(ZmqEndpoint&&) = delete;

  // With the port that was taken.
  const std::string& address() const noexcept;

  // Before connect(), if the group is known only now: replaces settings.group, and rank r's key is that of
  // clients[r].
  void set_group(std::uint64_t group, std::vector<ClientId> clients);

  // Once only. addresses[r] is rank r's. Waits until all peers of this rank have connected too; `timeout`
  // with the rank of one that has not. Over this link a peer that is lost, ours or of one of our peers, is
  // `disconnected` with its rank; one that sends what it should not is `malformed`.
  Result<std::unique_ptr<Link>> connect(const Topology& topology, Rank self,
                                        std::span<const std::string> addresses,
                                        Link::Clock::time_point deadline);

 private:
  struct Socket;
  std::unique_ptr<Socket> socket_;
};

}  // namespace gossamer
