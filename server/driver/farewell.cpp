#include "server/driver/farewell.h"

#include <algorithm>
#include <set>

#include "comms/codec.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"
#include "server/intervals.h"

namespace gossamer {

// Reads on until the clients have gone. A connection that is closed with bytes unread is reset, and then the
// other side may lose what it has not read yet: the end of the run.
std::uint64_t send_off(const Farewell& farewell, const Options& options, Transport& transport,
                       Connections& connections) {
  using Clock = Transport::Clock;
  const std::uint64_t run_id = options.digest();
  std::set<Rank> here;
  const auto tell = [&](ClientId client, Rank rank) {
    here.insert(rank);
    static_cast<void>(
        transport.send(rank, encode_finish(run_id, client, farewell.end.reason, farewell.end.success)));
  };
  for (const ClientId client : connections.clients()) tell(client, *connections.rank_of(client));
  if (!farewell.patience) {
    static_cast<void>(transport.flush(Clock::now() + kDriverFlush));
    return 0;
  }
  auto deadline = Clock::now() + std::chrono::ceil<Clock::duration>(*farewell.patience);
  if (farewell.is_brief) {
    static_cast<void>(transport.flush(deadline));
    deadline = std::min(deadline, Clock::now() + std::chrono::seconds(1));
  }
  const auto misses_anybody = [&] {
    return farewell.awaits_returning && connections.returning().misses_anybody();
  };
  if (misses_anybody()) log_info("the run is over; waiting for its clients, to tell them");
  std::uint64_t bytes = 0;
  while (!here.empty() || misses_anybody()) {
    const auto received = transport.receive(deadline);
    if (!received) {
      if (received.fault().kind == FaultKind::timeout) break;
      if (received.fault().kind == FaultKind::disconnected) here.erase(received.fault().peer);
      continue;
    }
    const Frame& frame = received.value().frame;
    bytes += frame.wire_bytes();
    // One that comes, or comes back, is told too, unless it waits for the next run.
    const auto hello = decode_hello(frame);
    if (!hello || hello.value().config_digest != agreed_digest(options)) continue;
    connections.returning().comes(frame.header.client, Clock::now());
    tell(frame.header.client, received.value().from);
  }
  return bytes;
}

}  // namespace gossamer
