#include "pipeline/split/simulated_devices.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/intervals.h"

namespace gossamer {

SimulatedDevices::SimulatedDevices(const Options& options, std::shared_ptr<SplitEdge> edge,
                                   std::vector<std::unique_ptr<SplitDevice>> devices,
                                   std::function<std::int64_t(ClientId)> examples)
    : SimulatedClients(options, {}),
      links_(options),
      edge_(std::move(edge)),
      devices_(std::move(devices)),
      examples_(std::move(examples)) {}

SplitDevice& SimulatedDevices::idle_device() {
  for (const auto& device : devices_) {
    if (std::ranges::none_of(running_, [&](const auto& work) { return work.second.device == device.get(); }))
      return *device;
  }
  RunningDevice& first =
      std::ranges::find_if(running_, [](const auto& work) { return work.second.device != nullptr; })->second;
  first.result.wait();
  return *std::exchange(first.device, nullptr);
}

void SimulatedDevices::begin(Work work, const Parcel& model) {
  SplitDevice& device = idle_device();
  const auto train = [this, &device, model] {
    Seconds exchanges = 0;
    std::vector<RoundTrip> trips;
    auto update = device.take_part(model, [&](const Frame& question) {
      Frame answer = edge_->answer(question);
      const FrameHeader& header = question.header;
      exchanges += links_.upload_seconds(question.wire_bytes(), header.client, header.round) +
                   links_.download_seconds(answer.wire_bytes(), header.client, header.round);
      trips.push_back({question.wire_bytes(), answer.wire_bytes()});
      return std::optional(std::move(answer));
    });
    return TrainingResult{std::move(update), exchanges, std::move(trips)};
  };
  running_[work] = {&device, std::async(std::launch::async, train)};
}

Result<Parcel> SimulatedDevices::outcome(Work work) {
  std::future<TrainingResult>& result = running_.at(work).result;
  while (result.wait_for(kPollInterval) != std::future_status::ready) {
    if (!should_stop()) continue;
    edge_->forget_all();  // cancels all work
    throw SimulationStopped();
  }
  TrainingResult trained = result.get();
  running_.erase(work);
  seconds_[work] = trained.exchanges;
  trips_[work] = std::move(trained.trips);
  return std::move(trained.update);
}

}  // namespace gossamer
