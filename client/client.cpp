#include "client/client.h"

#include <utility>

#include "client/trainers/federated_model.h"
#include "client/trainers/rules/training_rules.h"
#include "comms/topologies/topology.h"
#include "gpu/kernels.h"

namespace gossamer {
namespace {

JourneySetup journey_setup(const Options& options, Replica& replica,
                           std::shared_ptr<ReceivedModels> received) {
  const bool has_server = kind_of_topology(options.text("topology.name")) == TopologyKind::server;
  const at::Device device = replica.device();
  return {trainer_keeps_state(options), std::move(received),
          has_server && !device.is_cpu()
              ? make_gpu_encoder(options, device.index(), replica.model().layout()->size())
              : nullptr,
          [&replica](ClientId client) { return replica.stream_of(client); }};
}

}  // namespace

Client::Client(const Options& options, const FederatedData& data, std::shared_ptr<ReceivedModels> received)
    : Client(options, data, make_federated_model(options, data.shape()), std::move(received)) {}

Client::Client(const Options& options, const FederatedData& data, std::unique_ptr<Model> model,
               std::shared_ptr<ReceivedModels> received)
    : replica_(std::make_unique<Replica>(options, data, std::move(model))),
      journey_(options, replica_->model().layout(), journey_setup(options, *replica_, std::move(received))) {
  add_phase_handlers(journey_, options, *replica_);
}

Result<Parcel> Client::take_part(const Parcel& models, ClientState* state, std::function<bool()> called_off) {
  trained_samples_ = 0;
  auto opened = journey_.open(models, state);
  if (!opened) return opened.fault();
  const auto* const work = std::get_if<Assignment>(&opened.value());
  if (work == nullptr) return std::get<Parcel>(std::move(opened).value());
  Result<Update> update = replica_->train(*work, std::move(called_off));
  if (update) trained_samples_ = update.value().info.samples;
  return journey_.close(*work, std::move(update));
}

Result<PrivateUpdate> Client::train(std::span<const float> model, TrainTask task, double clip_norm) {
  const Assignment work{.client = task.client, .round = task.round, .terms = {.clip_norm = clip_norm}};
  return journey_.privatize(work, replica_->train(model, std::move(task)));
}

void Client::go_on(const FrameHeader& model, ClientState* state, std::function<bool()> called_off) {
  replica_->go_on({.client = model.client,
                   .round = model.round,
                   .terms = model.notes.get_or_default<WorkTerms>(),
                   .state = state},
                  std::move(called_off));
}

}  // namespace gossamer
