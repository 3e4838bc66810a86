#include "engine/fleet/emulated_network.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "comms/collectives/paced_link.h"
#include "comms/latency_transport.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

std::chrono::nanoseconds emulated_latency(const Options& options) {
  return std::chrono::round<std::chrono::nanoseconds>(
      std::chrono::duration<double, std::milli>(options.real("network.emulated_latency_ms")));
}

// Returns the times of a client's turn, computed as EventLoop::pull() does.
DeviceTimes::Turn turn_times(const DeviceModel& devices, const DeviceTimes::Request& request) {
  const auto& [client, round, terms, bytes, sent, examples] = request;
  DeviceTimes::Turn turn;
  turn.has_model =
      sent + devices.waiting_seconds(client, sent) + devices.download_seconds(bytes, client, round);
  if (terms.computes_gradients()) {
    const std::int64_t asked = terms.task == WorkTerms::kTrain ? terms.steps : 0;
    const std::int64_t steps = std::max<std::int64_t>(asked, 1);
    turn.training = devices.training_seconds(examples, client, round, asked);
    turn.step = devices.training_seconds(examples, client, round, steps) / static_cast<double>(steps);
  }
  // The request that sends the feature scale has no dropouts, as in a simulation.
  if (terms.task != WorkTerms::kScale && devices.drops_out(client, round))
    turn.gives_up = turn.has_model + devices.dropout_point(client, round) * turn.training;
  return turn;
}

}  // namespace

std::unique_ptr<Transport> at_a_distance(const Options& options, std::unique_ptr<Transport> transport) {
  const auto latency = emulated_latency(options);
  if (latency == latency.zero()) return transport;
  return make_latency_transport(std::move(transport), latency);
}

std::unique_ptr<Link> at_a_distance(const Options& options, std::unique_ptr<Link> link) {
  const auto latency = emulated_latency(options);
  if (latency == latency.zero()) return link;
  return make_paced_link(std::move(link), std::numeric_limits<double>::infinity(), latency);
}

std::shared_ptr<DeviceWaits> waits_of_devices(const Options& options, ExampleCountOfClient examples) {
  if (!options.flag("devices.emulated")) return nullptr;
  const auto devices = std::make_shared<const DeviceModel>(options);
  return std::make_shared<DeviceWaits>(DeviceTimes{
      .turn = [devices](const DeviceTimes::Request& request) { return turn_times(*devices, request); },
      .upload = std::bind_front(&DeviceModel::upload_seconds, devices),
      .examples = std::move(examples),
      .answers_first = pulls_on_request(options),
      .finishes_late_work = in_lockstep(options) && options.text("sync.late") == "finish"});
}

std::function<Seconds(ClientId, Round)> training_of_devices(const Options& options,
                                                            ExampleCountOfClient examples) {
  if (!options.flag("devices.emulated")) return {};
  return [devices = DeviceModel(options), examples = std::move(examples)](ClientId client, Round round) {
    return devices.training_seconds(examples(client), client, round);
  };
}

std::function<Seconds(ClientId, Seconds)> absence_of_devices(const Options& options) {
  if (!options.flag("devices.emulated")) return {};
  return std::bind_front(&DeviceModel::waiting_seconds, DeviceModel(options));
}

}  // namespace gossamer
