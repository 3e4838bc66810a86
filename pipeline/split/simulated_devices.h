#pragma once

#include <functional>
#include <future>
#include <map>
#include <memory>
#include <vector>

#include "pipeline/split/device.h"
#include "pipeline/split/edge.h"
#include "simulation/simulated_clients.h"

namespace gossamer {

// The devices of a simulation. Each device's round has a thread, which also does the edge server's half.
// Frames take virtual time on the device's link; the edge server's computing takes no time.
class SimulatedDevices final : public SimulatedClients {
 public:
  // Each of `devices` serves one client's round at a time.
  SimulatedDevices(const Options& options, std::shared_ptr<SplitEdge> edge,
                   std::vector<std::unique_ptr<SplitDevice>> devices,
                   std::function<std::int64_t(ClientId)> examples);

  const ShardPlan& shards() const override { return devices_.front()->journey().shards(); }
  std::int64_t examples(ClientId client) const override { return examples_(client); }
  std::size_t ahead() const override { return devices_.size(); }

  void begin(Work work, const Parcel& model) override;
  Result<Parcel> outcome(Work work) override;
  Seconds exchange_seconds(Work work) const override { return seconds_.at(work); }
  std::vector<RoundTrip> take_round_trips(Work work) override { return std::move(trips_.at(work)); }
  double computed_share() const override { return edge_->plan().device_share; }
  void forget(Work work) override { running_.erase(work); }
  void go_on(Work, const FrameHeader&) override {}
  void wait(Work) override {}

 private:
  struct TrainingResult {
    Result<Parcel> update;
    Seconds exchanges;
    std::vector<RoundTrip> trips;
  };
  struct RunningDevice {
    SplitDevice* device;  // null once the work is done
    std::future<TrainingResult> result;
  };

  SplitDevice& idle_device();

  const DeviceModel links_;
  const std::shared_ptr<SplitEdge> edge_;
  const std::vector<std::unique_ptr<SplitDevice>> devices_;
  const std::function<std::int64_t(ClientId)> examples_;
  std::map<Work, Seconds> seconds_;
  std::map<Work, std::vector<RoundTrip>> trips_;
  std::map<Work, RunningDevice> running_;  // declared last, since destroying a future waits for its thread
};

}  // namespace gossamer
