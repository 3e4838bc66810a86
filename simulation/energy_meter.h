#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "core/checkpoint.h"
#include "core/metrics/metrics.h"
#include "server/coordinator.h"
#include "simulation/device_model.h"
#include "simulation/virtual_clients.h"

namespace gossamer {

// The modelled joules of virtual devices, by round and by device. Work is charged when it ends, so that work
// which a resumed run repeats counts once. Not thread-safe.
class EnergyMeter {
 public:
  // The id of a round of work, from asked() until ended(). Work with any other id costs nothing.
  using Work = std::uint32_t;

  explicit EnergyMeter(DeviceModel devices) : devices_(std::move(devices)) {}

  // Sets the clock's time at the start of a run, or at its resumption.
  void start_at(Seconds now);
  void asked(Work work, ClientId client, Round round, Seconds now);
  // Notes that the model is sent at `begin` and arrives at `here`; then the client trains.
  void downloads(Work work, std::size_t bytes, Seconds begin, Seconds here);
  void trains(Work work, double samples, Seconds seconds);
  // Notes round trips to the server, which run one after the other from the end of the training.
  void exchanges(Work work, std::vector<RoundTrip> trips);
  void uploads(Work work, std::size_t bytes, Seconds begin);
  // Charges the part of the work that lies before `end`.
  void ended(Work work, Seconds end);

  struct RoundEnd {
    Energy energy;
    std::vector<ClientId> emptied;  // devices that have reached their budget in this round
  };
  RoundEnd close_round(Seconds now);

  double spent_j(ClientId client) const;
  bool is_empty(ClientId client) const;
  std::int64_t empty_devices() const noexcept { return empty_devices_; }
  // Notes that a device with an empty battery was removed. With `with_round`, a checkpoint of the round just
  // closed includes that.
  void retire(ClientId client, bool with_round);
  bool is_retired(ClientId client) const { return account_of(client).retired != 0; }

  // Saves the state at the end of the last round.
  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader);

 private:
  struct Account {
    ClientId client = 0;
    double spent_j = 0;
    Seconds radio_until = 0;  // when the radio powers down; its energy until then is charged
    std::int64_t retired = 0;
  };
  struct TimeSpan {
    Seconds begin = 0, seconds = 0;
    Seconds before(Seconds end) const;
  };
  struct WorkTimeline {
    ClientId client = 0;
    Round round = 0;
    Seconds begin = 0;
    TimeSpan download, training, upload;
    double samples = 0;
    std::vector<RoundTrip> trips{};
  };

  Account account_of(ClientId client) const;
  Account& writable_account(ClientId client);
  bool is_empty(const Account& account) const;
  void charge(ClientId client, double Energy::*part, double joules);
  void charge_transfer(ClientId client, TimeSpan span, bool up, Seconds end);
  // Charges a work's round trips, and returns the seconds for which the radio was busy.
  Seconds charge_round_trips(const WorkTimeline& line, Seconds end);
  void charge_waiting(ClientId client, Seconds seconds);

  DeviceModel devices_;
  std::map<Work, WorkTimeline> work_;
  std::map<ClientId, int> at_work_;      // open rounds per client; a late client may have two
  std::map<ClientId, Seconds> waiting_;  // since when each client waits for the round's end or new work
  std::map<ClientId, Account> accounts_;
  // The last round's final values of accounts that have changed since.
  std::map<ClientId, Account> at_round_end_;
  Seconds round_end_ = 0;
  Energy round_;
  std::int64_t empty_devices_ = 0;
};

// Wraps a coordinator so that its checkpoints include the meter.
std::unique_ptr<Coordinator> saving_meter(std::unique_ptr<Coordinator> coordinator,
                                          std::shared_ptr<EnergyMeter> meter);

}  // namespace gossamer
