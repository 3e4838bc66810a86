#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <variant>

#include "client/state/client_state.h"
#include "client/updates/received_models.h"
#include "comms/parcel.h"
#include "compression/gpu_encoder.h"
#include "core/shard_plan.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"

namespace gossamer {

class Mask;
class ModelDecoder;
class Packing;
class ReceivedMasks;
class SiteSums;
class UpdateEncoder;
struct SecureSumContext;

// One request of a server to one client: to train, or the question of a phase (terms.task).
struct Assignment {
  ClientId client = 0;
  Round round = 0;
  WorkTerms terms{};
  SharedFloats model{};          // all floats of the layout; valid until the next open()
  SharedBytes content{};         // in place of the model, if a phase takes no model; untrusted, not aligned
  Notes notes{};                 // the notes of the request's header
  ClientState* state = nullptr;  // owned by the caller; null if the client keeps no state
  std::uint64_t run_id = 0;
  std::shared_ptr<const SecureSumContext> sum{};  // the secure aggregation to mask the answer for; or null
  std::shared_ptr<const Mask> mask{};        // with pruning: the values that training may change; null: all
  std::shared_ptr<const Packing> packing{};  // with a pruned model: its mask and the layout of kept values
  SharedBytes narrow{};                      // the model in 16 bits; replaces `model` (ModelMemory::least)
  std::string settings{};                    // round settings from the server's strategy; untrusted

  // Returns the round that schedules, such as the learning rate's, are evaluated at.
  Round round_of_schedules() const noexcept { return terms.model_round > 0 ? terms.model_round : round; }
};

// Answers the server's requests of one phase, such as an evaluation. The answer is neither clipped nor
// noised, so private runs refuse it.
struct PhaseHandler {
  std::string subject;       // the phase's name in messages: "an evaluation"
  bool takes_model = true;   // if false, the request fills Assignment::content
  bool reads_state = false;  // needs the client's state after that round, for personal layers
  // Computes the answer's content, notes and weight; the Journey adds client, round, sequence and AnswerNote.
  // If this function is empty, open() returns the assignment, and its caller answers with reply().
  std::function<Result<CompressedUpdate>(const Assignment&)> answer{};
};

// The storage of an Assignment's model, if it cannot stay in its frame.
enum class ModelMemory : std::uint8_t {
  journey,  // the Journey's own buffer, valid until the next open()
  shared,   // a buffer of reusable_floats(), shared by assignments of the same model
  least,    // like `shared`, but the model stays in 16 bits if has_narrow_updates()
};

struct JourneySetup {
  bool trainer_keeps_state = false;
  // The base models of this process, if deltas are sent; null: the journey has its own.
  std::shared_ptr<ReceivedModels> received{};
  std::unique_ptr<GpuEncoder> encoder{};  // compresses updates on their GPU; may be null
  // Returns the id of a client's random streams; if empty, the client's number is used.
  std::function<std::uint64_t(ClientId)> stream_of{};
  ModelMemory model_memory = ModelMemory::journey;
};

// Work for the caller, or the answer to send.
using Opened = std::variant<Assignment, Parcel>;

// Does a client's work around local training: open() decodes the server's model, and close() clips, noises
// and compresses the update. It serves any number of client ids one after another. Use one instance per
// thread.
class Journey {
 public:
  Journey(const Options& options, std::shared_ptr<const ParameterLayout> layout, JourneySetup setup = {});
  Journey(Journey&&) noexcept;
  Journey& operator=(Journey&&) noexcept;
  ~Journey();

  // Registers a phase, for a task other than WorkTerms::kTrain.
  void handle(std::int64_t task, PhaseHandler handler);
  // Returns the task's handler, or null.
  const PhaseHandler* handler(std::int64_t task) const;

  // Decodes `model` frames, one per shard. `state` is the client's if keeps_state(), and lives until close().
  // Invalid frames and unknown tasks are faults of the sender. With secure aggregation the journey answers
  // the steps of a sum itself, and declines a request whose sum the client does not take part in.
  Result<Opened> open(const Parcel& models, ClientState* state);
  // Clips, noises, compresses and encodes: one `update` frame per shard. The caller sets the values (result
  // minus model), weight, loss, samples and notes. A failure is returned as it is, but not in a private run
  // (see zeros_for()). Throws RunError if the update has another length than the model, or is not finite in a
  // run without privacy. With secure aggregation the update is masked, and a failure loses its reason.
  Result<Parcel> close(const Assignment& work, Result<Update> update);
  // Clips and noises the update, as close() does first. Peers call only this, since their exchange
  // compresses.
  Result<PrivateUpdate> privatize(const Assignment& work, Result<Update> update);
  // Encodes the answer to a phase's question; with secure aggregation it is masked as in close().
  Result<Parcel> reply(const Assignment& question, Result<CompressedUpdate> answer);

  // Forgets the base models of later rounds, after the client's server has resumed from `round`.
  void rewind(ClientId client, Round round);

  // Returns the state of secure aggregation; null if the run has none.
  SiteSums* sums() const noexcept;
  // Shares the state of secure aggregation between journeys that serve the same clients. Call it before the
  // first request, and only with secure aggregation.
  void share_sums(std::shared_ptr<SiteSums> sums);
  // Shares the pruning masks between journeys, like share_sums(). Requires pruning.
  void share_masks(std::shared_ptr<ReceivedMasks> masks);

  bool keeps_state() const noexcept { return keeps_state_; }
  bool is_private() const noexcept { return is_private_; }
  const ParameterLayout& layout() const noexcept { return *layout_; }
  const ShardPlan& shards() const noexcept { return plan_; }
  // Returns the base models for deltas; null unless the server sends deltas.
  const std::shared_ptr<ReceivedModels>& received() const noexcept { return received_; }

 private:
  std::shared_ptr<const ParameterLayout> layout_;
  std::shared_ptr<ReceivedModels> received_;
  bool keeps_state_;
  bool is_private_;
  std::unique_ptr<Clipper> clipper_;
  std::unique_ptr<PrivacyMechanism> mechanism_;
  ShardPlan plan_;
  std::unique_ptr<UpdateEncoder> encoder_;  // null for a peer, which only calls privatize(); so is decoder_
  std::unique_ptr<ModelDecoder> decoder_;
  std::map<std::int64_t, PhaseHandler> handlers_;
};

// Logs the failure locally, and returns an update of zeros to be clipped and noised like any other. Private
// runs use it, because reporting a failure would reveal something about the client's data.
Update zeros_for(const Fault& failure, std::size_t floats);

}  // namespace gossamer
