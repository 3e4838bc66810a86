#include "peers/meeting_point.h"

#include <utility>
#include <vector>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/error.h"
#include "core/overloaded.h"
#include "server/intervals.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kPingInterval{1};

}  // namespace

MeetingPoint::MeetingPoint(const Options& options, Transport& transport)
    : options_(options),
      transport_(transport),
      run_id_(options.digest()),
      min_peers_(membership::min_peers(options)) {}

std::string MeetingPoint::run(PeerCoordinator& coordinator, RunKeeper& keeper,
                              const std::function<bool()>& stop_requested) {
  coordinator_ = &coordinator;
  run_keeper_ = &keeper;
  std::vector<FrameType> answers{FrameType::state};
  if (min_peers_ > 0) answers.push_back(FrameType::membership);  // at most one per order
  // A peer reports each round once. It shows its model at most once per round and per request.
  connections_.emplace(options_, *coordinator.model()->layout, transport_,
                       Connections::Rules{.population = coordinator.population(),
                                          .answers = std::move(answers),
                                          .once_per_round = FrameType::report});
  start_clock();
  recorder_.emplace(
      options_, coordinator, keeper,
      [this](ClientId client, const Frame& frame) {
        connections_->ask(client, 1);
        connections_->send(client, frame);
      },
      [this] { return clock_offset_ + std::chrono::duration<double>(Clock::now() - clock_start_).count(); });
  bool stopped = false;
  while (!recorder_->end()) {
    if (!stopped && stop_requested()) {
      stopped = true;
      recorder_->stop();
      continue;
    }
    take(transport_.receive(Clock::now() + kDriverPoll));
    if (!introduced_ && may_resume_with_fewer()) introduce();
    if (memberships_) {
      follow_recorder();
      wait_for_enough(stopped);
    }
    ping();
    if (!introduced_) {
      keeper.work_begins();  // not before now
      connections_->wait_in_lobby(0, [&](ClientId client) { return connections_->has(client); });
    }
  }
  if (min_peers_ > 0) see_newcomers_off();
  static_cast<void>(transport_.flush(Clock::now() + kDriverFlush));
  if (!recorder_->end()->success) throw RunError(recorder_->end()->reason);
  return recorder_->end()->reason;
}

void MeetingPoint::start_clock() {
  clock_start_ = Clock::now();
  clock_offset_ = run_keeper_->time_offset();
}

void MeetingPoint::take(Result<Message> received) {
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](const Frame& frame) {
                   if (frame.header.type == FrameType::address) return note_address(frame);
                   if (memberships_) memberships_->hear(frame);
                   recorder_->take(frame);  // which also counts its bytes
                 },
                 [&](const Connections::Lost& lost) { lose(lost); },
                 [](const Connections::Garbled&) {},
             },
             connections_->take(std::move(received)));
}

void MeetingPoint::admit(const Connections::Applicant& applicant) {
  const ClientId client = applicant.client;
  const Rank rank = applicant.message.from;
  if (memberships_) {
    if (memberships_->admit(applicant)) newcomers_.insert(client);
    return;
  }
  if (introduced_) {
    if (connections_->rank_of(client) == rank && coordinator_->is_present(client)) return;  // asks again
    return connections_->refuse(
        rank, "client.id = " + std::to_string(client) + ": the peers' run has begun; nobody can join it now");
  }
  if (connections_->seat(applicant) != Connections::Seat::none)
    connections_->send(client, encode_text(FrameType::welcome, run_id_, client, ""));
}

// The last one introduces all peers to one another.
void MeetingPoint::note_address(const Frame& frame) {
  const std::string address = decode_text(frame).value_or("");
  if (newcomers_.erase(frame.header.client) > 0) return add_member(frame.header.client);
  if (introduced_ || !membership::is_address(address)) return;
  addresses_[frame.header.client] = address;
  completed_.erase(frame.header.client);
  if (frame.header.round > 0) completed_[frame.header.client] = frame.header.round - 1;
  if (std::ssize(addresses_) == coordinator_->population()) introduce();
}

void MeetingPoint::introduce() {
  introduced_ = true;
  if (min_peers_ > 0) return begin_memberships();
  std::vector<std::string> roster;
  roster.reserve(addresses_.size());
  for (const auto& entry : addresses_) roster.push_back(entry.second);
  const std::vector<ClientId> peers = connections_->clients();
  for (const ClientId client : peers) connections_->send(client, encode_roster(run_id_, client, roster));
  for (const ClientId client : peers) recorder_->join(client);
}

void MeetingPoint::lose(const Connections::Lost& lost) {
  for (const ClientId client : lost.clients) {
    connections_->remove(client);
    addresses_.erase(client);
    completed_.erase(client);
    if (memberships_) {
      memberships_->dismiss(client, lost.reason);
    } else if (introduced_) {
      recorder_->leave(client, lost.reason);
    }
  }
}

// A ping to a peer that is gone comes back as a disconnection; to those who live it says that we do.
void MeetingPoint::ping() {
  if (Clock::now() - last_ping_ < kPingInterval) return;
  last_ping_ = Clock::now();
  for (const ClientId client : connections_->clients())
    connections_->send(client, encode_signal(FrameType::heartbeat, run_id_, client));
}

}  // namespace gossamer
