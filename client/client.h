#pragma once

#include <memory>

#include "client/replica.h"
#include "client/state/client_states.h"
#include "client/updates/journey.h"
#include "core/evaluator.h"

namespace gossamer {

// A Journey with a Replica in its middle: open, train, close. Serves any number of client ids one after
// another (the id is in the frame); one instance a thread.
class Client {
 public:
  // `data` is shared and outlives the client. `received`: what the clients of this process hold of a stream
  // of models; null: this one alone.
  Client(const Options& options, const FederatedData& data,
         std::shared_ptr<ReceivedModels> received = nullptr);
  // The same with a replica that make_federated_model() has made.
  Client(const Options& options, const FederatedData& data, std::unique_ptr<Model> model,
         std::shared_ptr<ReceivedModels> received = nullptr);

  // Trains the model of `model` frames, one a shard of the server, on that client's data and returns as many
  // `update` frames. `state` belongs to that client where keeps_state(). Malformed frames are a fault of the
  // sender. Throws WorkCalledOff where `called_off` says so in between.
  Result<Parcel> take_part(const Parcel& models, ClientState* state, std::function<bool()> called_off = {});

  // The journey up to the point where an update may leave; all of it for a peer, whose model is here. Sets
  // the task's examples. Throws like take_part(); exceptions of the task's `exchange` pass.
  Result<PrivateUpdate> train(std::span<const float> model, TrainTask task, double clip_norm = 0);

  // sync.pull = on_request: the local training that follows the answer to this model. Throws like
  // take_part().
  void go_on(const FrameHeader& model, ClientState* state, std::function<bool()> called_off = {});

  // Returns the samples of the last take_part(), which its frames may hide.
  std::int64_t trained_samples() const noexcept { return trained_samples_; }

  // Whether take_part() needs a state.
  bool keeps_state() const noexcept { return journey_.keeps_state(); }

  // Whoever sends this client models has gone back to this round: those of later ones are forgotten.
  void rewind(ClientId client, Round round) { journey_.rewind(client, round); }

  // What it holds of a stream of differences, for other clients of the process; null where there is none.
  const std::shared_ptr<ReceivedModels>& received() const noexcept { return journey_.received(); }

  // The replica, for evaluation between rounds.
  Model& model() noexcept { return replica_->model(); }
  // Which shard of the server a float belongs to.
  const ShardPlan& shards() const noexcept { return journey_.shards(); }

  Journey& journey() noexcept { return journey_; }
  Replica& replica() noexcept { return *replica_; }

 private:
  std::unique_ptr<Replica> replica_;  // stays in place, since the journey's handlers refer to it
  Journey journey_;
  std::int64_t trained_samples_ = 0;
};

}  // namespace gossamer
