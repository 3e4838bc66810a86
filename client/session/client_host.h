#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "client/session/answer_book.h"
#include "client/state_keeper.h"
#include "client/updates/journey.h"
#include "comms/codec.h"
#include "core/metrics/stopwatch.h"

namespace gossamer {

class TurnGuard;

// The host's only knowledge of the clients' data. Both functions may be empty.
struct HostedData {
  // The number of examples for a hello; 0: not known. The client may be kUnassignedClient.
  std::function<double(ClientId)> examples{};
  // Called before a client's first request in this process; may throw.
  std::function<void(ClientId, Round)> check{};
};

// The clients that live in one process: a journey whose answers and states are remembered. No network; a
// session adds that, and the clients in a coordinator's own process do without. Used by one thread.
class ClientHost {
 public:
  // `options` and `journey` outlive the host. Throws like StateKeeper's constructor.
  ClientHost(const Options& options, Journey& journey, HostedData data = {});

  // As Journey's, with the client's state. A request that has been answered gets the same bytes again, and a
  // coordinator that went back to its checkpoint is followed there. A request beyond privacy.target_epsilon
  // or out of turn is the coordinator's fault; one for a used turn gives skipped(). An assignment that is
  // called off is simply not closed.
  Result<Opened> open(const Parcel& models);
  Result<Parcel> close(const Assignment& work, Result<Update> update);
  Result<Parcel> reply(const Assignment& question, Result<CompressedUpdate> answer);

  // The coordinator is another process, which may be started again, as this one may. Before the first
  // request.
  void expect_returns();

  // For updates that are void without the server's own half of the round: a repeated request trains again.
  void forget_updates() noexcept { answers_.forget_updates(); }

  // For updates that are held back. From now on, take_back() gives a client the state that it had before its
  // last training, which was that of `round`.
  void keep_earlier_states() { earlier_states_.emplace(); }
  void take_back(ClientId client, Round round);

  Hello hello_of(ClientId client) const;

  const Journey& journey() const noexcept { return journey_; }
  AnswerBook& answers() noexcept { return answers_; }
  const AnswerBook& answers() const noexcept { return answers_; }
  StateKeeper& states() noexcept { return states_; }
  // It runs from open() to the answer, which reports it.
  Stopwatch& stopwatch() noexcept { return stopwatch_; }
  // Null unless cohort.sampler = turns.
  TurnGuard* turns() noexcept { return turns_.get(); }
  // sync.pull = on_request: clients train between their exchanges, and ask for each model.
  bool on_request() const noexcept { return on_request_; }
  bool stays() const;  // site.stay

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
