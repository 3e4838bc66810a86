#include "server/driver/farewell.h"

#include <algorithm>
#include <map>
#include <set>

#include "comms/codec.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"
#include "core/text/text.h"
#include "server/driver/intervals.h"

namespace gossamer {

// Keeps reading until the clients have gone. Closing a connection with unread bytes resets it, and the other
// side may then lose its own unread data: the end of the run.
std::uint64_t send_off(const Farewell& farewell, const Options& options, Transport& transport,
                       Connections& connections) {
  using Clock = Transport::Clock;
  const std::uint64_t run_id = options.digest();
  std::map<Rank, std::set<ClientId>> here;
  std::set<ClientId> lost;
  const auto tell = [&](ClientId client, Rank rank) {
    here[rank].insert(client);
    lost.erase(client);
    static_cast<void>(
        transport.send(rank, encode_finish(run_id, client, farewell.end.reason, farewell.end.success)));
  };
  for (const ClientId client : connections.clients()) tell(client, *connections.rank_of(client));
  if (!farewell.patience) {
    static_cast<void>(transport.flush(Clock::now() + kDriverFlush));
    return 0;
  }
  const auto patience = std::chrono::ceil<Clock::duration>(*farewell.patience);
  auto deadline = Clock::now() + patience;
  const auto misses_anybody = [&] {
    return farewell.awaits_returning && connections.returning().misses_anybody();
  };
  if (misses_anybody()) log_info("the run is over; waiting for its clients, to tell them");
  const auto makes_progress = [&] {
    return !farewell.is_brief && farewell.end.success && !farewell.stop_requested() && transport.is_sending();
  };
  std::uint64_t bytes = 0;
  const auto until = Clock::now() + std::chrono::ceil<Clock::duration>(farewell.for_lost);
  const auto awaits_lost = [&] {
    return !lost.empty() && Clock::now() < until && !farewell.stop_requested();
  };
  const auto note_loss = [&](const Fault& loss) {
    const auto gone = here.extract(loss.peer);
    if (!gone || farewell.for_lost.count() == 0 || loss.code == FailureCode::closed) return;
    for (const ClientId client : gone.mapped()) {
      const auto has_it = [&](const auto& other) { return other.second.contains(client); };
      if (std::ranges::none_of(here, has_it) && lost.insert(client).second)
        log_warning("client " + std::to_string(client) +
                    " is lost, and may lack the final model; waiting up to " +
                    shortest(farewell.for_lost.count()) + " s for it");
    }
  };
  while (!here.empty() || misses_anybody() || awaits_lost()) {
    const Clock::time_point now = Clock::now();
    const bool is_leaving = farewell.is_brief ? !transport.flush(now) : makes_progress() || awaits_lost();
    if (farewell.is_brief && !is_leaving) deadline = std::min(deadline, now + std::chrono::seconds(1));
    if (!farewell.is_brief && is_leaving) deadline = now + kDriverPoll + patience;
    const Clock::time_point wake = is_leaving ? std::min(deadline, now + kDriverPoll) : deadline;
    const auto received = transport.receive(wake);
    if (!received) {
      if (received.fault().kind == FaultKind::timeout && wake == deadline && !makes_progress()) break;
      if (received.fault().kind == FaultKind::disconnected) note_loss(received.fault());
      continue;
    }
    const Frame& frame = received.value().frame;
    bytes += frame.wire_bytes();
    // Tell a client that connects or reconnects too, unless it waits for the next run.
    const auto hello = decode_hello(frame);
    if (!hello || hello.value().config_digest != agreed_digest(options)) continue;
    connections.returning().comes(frame.header.client, Clock::now());
    tell(frame.header.client, received.value().from);
  }
  for (const ClientId client : connections.clients()) {
    if (!farewell.is_brief && here.contains(connections.rank_of(client).value_or(-1)))
      log_info("client " + std::to_string(client) + " has not disconnected, and may miss the end of the run");
  }
  for (const ClientId client : lost)
    log_warning("client " + std::to_string(client) +
                " has not come back; run.resume sends it the final model");
  return bytes;
}

}  // namespace gossamer
