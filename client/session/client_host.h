#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "client/session/answer_book.h"
#include "client/state/state_keeper.h"
#include "client/updates/journey.h"
#include "comms/codec.h"
#include "core/metrics/stopwatch.h"

namespace gossamer {

class TurnGuard;

// Callbacks through which a ClientHost learns about its clients' data. Both may be empty.
struct HostedData {
  // Returns the client's number of examples for its Hello; 0 if unknown. `client` may be kUnassignedClient.
  std::function<double(ClientId)> examples{};
  // Validates a client's data before its first request in this process; may throw.
  std::function<void(ClientId, Round)> check{};
};

// Serves the clients of one process: wraps a Journey, caches its answers and keeps the clients' states. It
// has no network; ClientSession adds one for clients outside the coordinator's process. Not thread-safe.
class ClientHost {
 public:
  // `options` and `journey` outlive the host.
  ClientHost(const Options& options, Journey& journey, HostedData data = {});

  // Call the Journey's methods with the client's state. A repeated request gets the same bytes again. If the
  // coordinator resumed from a checkpoint, the state is rolled back too. A request beyond
  // privacy.target_epsilon or out of turn is the coordinator's fault; a request for a used turn gives
  // skipped(). A cancelled assignment needs no close().
  Result<Opened> open(const Parcel& models);
  Result<Parcel> close(const Assignment& work, Result<Update> update);
  Result<Parcel> reply(const Assignment& question, Result<CompressedUpdate> answer);

  // Prepares for restarts of this process or of a remote coordinator. Call it before the first request.
  void prepare_for_restarts();

  // Drops the cached updates, so that a repeated request trains again. Needed if updates are valid only
  // together with the server's half of the round.
  void forget_updates() noexcept { answers_.forget_updates(); }

  // Keeps each client's state from before its last training, so that take_back() can undo the training of
  // `round` if its delayed update is never sent.
  void keep_earlier_states() { earlier_states_.emplace(); }
  void take_back(ClientId client, Round round);

  Hello hello_of(ClientId client) const;

  const Journey& journey() const noexcept { return journey_; }
  AnswerBook& answers() noexcept { return answers_; }
  const AnswerBook& answers() const noexcept { return answers_; }
  StateKeeper& states() noexcept { return states_; }
  // Returns the timer of the span from open() to the answer; the answer reports its times.
  Stopwatch& stopwatch() noexcept { return stopwatch_; }
  // Returns the guard of the clients' turns; null unless cohort.sampler = turns.
  TurnGuard* turns() noexcept { return turns_.get(); }
  // Returns whether sync.pull = on_request: clients train between exchanges, and ask for each model.
  bool on_request() const noexcept { return on_request_; }
  bool stays() const;  // returns site.stay: whether this is a persistent site

 private:
  Result<Opened> open_phase(const Parcel& question, std::int64_t task);
  void record(Parcel& answer);

  const Options& options_;
  Journey& journey_;
  HostedData data_;
  bool on_request_;
  bool lockstep_;
  double processors_;
  std::uint64_t memory_bytes_;
  AnswerBook answers_;
  StateKeeper states_;
  std::shared_ptr<TurnGuard> turns_;
  std::set<ClientId> checked_;
  Stopwatch stopwatch_;
  std::optional<std::map<ClientId, ClientState>> earlier_states_;
};

}  // namespace gossamer
