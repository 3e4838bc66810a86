#include "simulation/energy_meter.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "core/error.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {
namespace {

constexpr const char* kEnergyAccounts = "energy accounts";
constexpr const char* kEnergyTime = "energy time";

class MeteredCoordinator final : public WrappingCoordinator {
 public:
  MeteredCoordinator(std::unique_ptr<Coordinator> trains, std::shared_ptr<EnergyMeter> meter)
      : WrappingCoordinator(std::move(trains)), meter_(std::move(meter)) {}

  Actions handle(Event event, Seconds now) override { return trains_->handle(std::move(event), now); }
  void save(CheckpointWriter& writer) override {
    trains_->save(writer);
    meter_->save(writer);
  }
  void restore(const CheckpointReader& reader) override {
    trains_->restore(reader);
    meter_->restore(reader);
  }

 private:
  std::shared_ptr<EnergyMeter> meter_;
};

}  // namespace

Seconds EnergyMeter::TimeSpan::before(Seconds end) const {
  return end >= begin + seconds ? seconds : std::max(0.0, end - begin);
}

// Shifts the times until which the radios stay powered after a transfer: a resumed clock omits the time that
// clients took to evaluate the last model.
void EnergyMeter::start_at(Seconds now) {
  for (auto& [client, account] : accounts_) account.radio_until += now - round_end_;
  round_end_ = now;
}

void EnergyMeter::asked(Work work, ClientId client, Round round, Seconds now) {
  if (const auto since = waiting_.extract(client)) charge_waiting(client, now - since.mapped());
  ++at_work_[client];
  work_[work] = {client, round, INFINITY, {}, {}, {}, 0};
}

void EnergyMeter::downloads(Work work, std::size_t bytes, Seconds begin, Seconds here) {
  if (!work_.contains(work)) return;
  WorkTimeline& line = work_.at(work);
  const Seconds seconds = devices_.radio_seconds(bytes, line.client, line.round, false);
  line.begin = begin;
  line.download = {here - seconds, seconds};
  line.training.begin = here;
}

void EnergyMeter::trains(Work work, double samples, Seconds seconds) {
  if (!work_.contains(work)) return;
  WorkTimeline& line = work_.at(work);
  line.samples = samples;
  line.training.seconds = seconds;
}

void EnergyMeter::exchanges(Work work, std::vector<RoundTrip> trips) {
  if (work_.contains(work)) work_.at(work).trips = std::move(trips);
}

void EnergyMeter::uploads(Work work, std::size_t bytes, Seconds begin) {
  if (!work_.contains(work)) return;
  WorkTimeline& line = work_.at(work);
  line.upload = {begin, devices_.radio_seconds(bytes, line.client, line.round, true)};
}

void EnergyMeter::ended(Work work, Seconds end) {
  const auto found = work_.extract(work);
  if (!found) return;
  const WorkTimeline& line = found.mapped();
  const Seconds training = line.training.before(end);
  if (training > 0) {
    const double samples = line.samples * (training / line.training.seconds);
    charge(line.client, &Energy::computing_j, samples * devices_.energy(line.client).joules_per_sample());
  }
  charge_transfer(line.client, line.download, false, end);
  const Seconds trips = charge_round_trips(line, end);
  charge_transfer(line.client, line.upload, true, end);
  charge_waiting(line.client,
                 end - line.begin - line.download.before(end) - training - trips - line.upload.before(end));
  if (--at_work_[line.client] > 0) return;
  at_work_.erase(line.client);
  if (line.begin <= end) waiting_[line.client] = end;
}

EnergyMeter::RoundEnd EnergyMeter::close_round(Seconds now) {
  for (const auto& [client, since] : std::exchange(waiting_, {})) charge_waiting(client, now - since);
  RoundEnd end{std::exchange(round_, {}), {}};
  for (const auto& [client, before] : std::exchange(at_round_end_, {})) {
    if (is_empty(client) && !is_empty(before)) end.emptied.push_back(client);
  }
  round_end_ = now;
  return end;
}

double EnergyMeter::spent_j(ClientId client) const { return account_of(client).spent_j; }

bool EnergyMeter::is_empty(ClientId client) const { return is_empty(account_of(client)); }

void EnergyMeter::retire(ClientId client, bool with_round) {
  (with_round ? accounts_.at(client) : writable_account(client)).retired = 1;
}

void EnergyMeter::save(CheckpointWriter& writer) const {
  std::string bytes;
  for (const auto& [client, account] : accounts_) {
    const auto earlier = at_round_end_.find(client);
    const Account& saved = earlier == at_round_end_.end() ? account : earlier->second;
    bytes.append(reinterpret_cast<const char*>(&saved), sizeof saved);
  }
  writer.add_text(kEnergyAccounts, std::move(bytes));
  writer.add_pod(kEnergyTime, round_end_);
}

void EnergyMeter::restore(const CheckpointReader& reader) {
  round_end_ = reader.pod<Seconds>(kEnergyTime);
  for (const Account& account : reader.array<Account>(kEnergyAccounts)) {
    if (account.client < 0 || !accounts_.emplace(account.client, account).second)
      throw FileError("checkpoint: the energy of a client that does not exist, or of one client twice");
    if (is_empty(account)) ++empty_devices_;
  }
}

EnergyMeter::Account EnergyMeter::account_of(ClientId client) const {
  const auto found = accounts_.find(client);
  return found == accounts_.end() ? Account{client} : found->second;
}

EnergyMeter::Account& EnergyMeter::writable_account(ClientId client) {
  Account& account = accounts_.try_emplace(client, Account{client}).first->second;
  at_round_end_.try_emplace(client, account);
  return account;
}

bool EnergyMeter::is_empty(const Account& account) const {
  const double budget = devices_.energy(account.client).budget_j;
  return budget > 0 && account.spent_j >= budget;
}

void EnergyMeter::charge(ClientId client, double Energy::*part, double joules) {
  Account& account = writable_account(client);
  const bool was_empty = is_empty(account);
  account.spent_j += joules;
  round_.*part += joules;
  if (!was_empty && is_empty(account)) ++empty_devices_;
}

// Charges a transfer, and at once its tail: the time for which the radio stays powered afterwards. Refunds
// the part of the previous tail that this transfer cuts short.
void EnergyMeter::charge_transfer(ClientId client, TimeSpan span, bool up, Seconds end) {
  const Seconds seconds = span.before(end);
  if (seconds <= 0) return;
  const EnergyProfile& profile = devices_.energy(client);
  Account& account = writable_account(client);
  const Seconds cut_off = std::clamp(account.radio_until - span.begin, 0.0, profile.tail_s);
  account.radio_until = std::max(account.radio_until, span.begin + seconds + profile.tail_s);
  charge(client, &Energy::radio_j,
         profile.watts(devices_.mbps(client, up), up) * seconds +
             profile.tail_mw / 1000 * (profile.tail_s - cut_off));
}

Seconds EnergyMeter::charge_round_trips(const WorkTimeline& line, Seconds end) {
  Seconds now = line.training.begin + line.training.seconds, busy = 0;
  for (const auto& [up, down] : line.trips) {
    const TimeSpan question{now, devices_.radio_seconds(up, line.client, line.round, true)};
    now += devices_.upload_seconds(up, line.client, line.round) +
           devices_.download_seconds(down, line.client, line.round);
    const Seconds seconds = devices_.radio_seconds(down, line.client, line.round, false);
    const TimeSpan answer{now - seconds, seconds};
    charge_transfer(line.client, question, true, end);
    charge_transfer(line.client, answer, false, end);
    busy += question.before(end) + answer.before(end);
  }
  return busy;
}

void EnergyMeter::charge_waiting(ClientId client, Seconds seconds) {
  if (seconds > 0) charge(client, &Energy::waiting_j, devices_.energy(client).idle_mw / 1000 * seconds);
}

std::unique_ptr<Coordinator> saving_meter(std::unique_ptr<Coordinator> coordinator,
                                          std::shared_ptr<EnergyMeter> meter) {
  return std::make_unique<MeteredCoordinator>(std::move(coordinator), std::move(meter));
}

}  // namespace gossamer
