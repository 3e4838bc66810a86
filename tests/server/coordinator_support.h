#pragma once

#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "comms/frame.h"
#include "engine/coordinators.h"
#include "server/phases/registry.h"
#include "server/phases/scaling.h"
#include "server/server_coordinator.h"
#include "server/tree/tree_coordinator.h"
#include "server_schema.h"

namespace gossamer {

inline std::shared_ptr<const Parameters> model_of(std::vector<float> values) {
  auto parameters = std::make_shared<Parameters>();
  parameters->layout = std::make_shared<const ParameterLayout>(std::vector<TensorSpec>{
      {"w", {static_cast<std::int64_t>(values.size())}, 0, 0, TensorRole::parameter}});
  parameters->values.assign(values.begin(), values.end());
  return parameters;
}

inline CompressedUpdate update_of(ClientId client, Round round, std::vector<float> values,
                                  double weight = 1) {
  FloatBuffer buffer(values.begin(), values.end());
  SharedFloats floats = SharedFloats::of(std::move(buffer));
  CompressedUpdate update;
  update.info = {client, round, static_cast<std::uint64_t>(round), weight, 0.5, 10};
  update.content = {floats.size(), {floats.owner, std::as_bytes(floats.values)}};
  return update;
}

// What a client reads out of the model that it was sent.
inline std::vector<float> values_of(const SendModel& send) {
  std::vector<float> values(send.model.elements);
  std::memcpy(values.data(), send.model.payload.bytes.data(), values.size() * sizeof(float));
  return values;
}

// The last round's end in these actions, if there is one.
inline const Commit* commit_in(const Actions& actions) {
  for (const Action& action : actions) {
    if (const auto* commit = std::get_if<Commit>(&action)) return commit;
  }
  return nullptr;
}

inline Actions join_all(ServerCoordinator& coordinator) {
  Actions actions;
  for (ClientId client = 0; client < coordinator.population(); ++client)
    actions = coordinator.joined(client, 0);
  return actions;
}

inline FrameHeader model_header(Round round, std::uint64_t base = 0) {
  FrameHeader header;
  header.round = round;
  header.sequence = base;
  return header;
}

// Returns a server's coordinator with the phases that the options ask for. With `scale`, which is empty while it is
// unknown, the clients also agree on the scale of one feature.
inline std::unique_ptr<Coordinator> phased_coordinator(const Options& options,
                                                       std::optional<std::vector<float>> scale = std::nullopt) {
  const auto initial = model_of({0});
  RoundPhases phases = make_round_phases(options, *initial->layout);
  if (scale) phases.push_back(make_scaling_phase(1, *std::move(scale)));
  return make_coordinator(options, initial, {}, std::move(phases));
}

}  // namespace gossamer
