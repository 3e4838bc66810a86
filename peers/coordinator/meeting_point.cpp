#include "peers/coordinator/meeting_point.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/overloaded.h"
#include "server/driver/intervals.h"
#include "server/keeper/time_book.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kPingInterval{1};
constexpr const char* kPeersTimeout = "server.peers_timeout_s";

double seconds_since(Transport::Clock::time_point start) {
  return std::chrono::duration<double>(Transport::Clock::now() - start).count();
}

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
  std::vector<FrameType> answers{FrameType::state, FrameType::ready};
  if (min_peers_ > 0) answers.push_back(FrameType::membership);  // at most one per leader's order
  // Limits for the flood guard: a peer sends one report per round, one `ready` per grant, and its model at
  // most once per round and per request.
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
      [this] { return clock_offset_ + seconds_since(clock_start_); });
  bool stopped = false;
  while (!recorder_->end()) {
    if (!stopped && stop_requested()) {
      stopped = true;
      recorder_->stop();
      continue;
    }
    handle_received(transport_.receive(Clock::now() + kDriverPoll));
    if (!introduced_ && may_resume_with_fewer()) introduce_peers();
    if (memberships_) {
      sync_with_recorder();
      wait_for_min_peers(stopped);
    }
    ping();
    if (!introduced_) {
      keeper.work_begins();  // the run's time excludes the wait for peers
      wait_in_lobby();
    }
  }
  if (min_peers_ > 0 || !recorder_->end()->success) dismiss_newcomers();
  static_cast<void>(transport_.flush(Clock::now() + kDriverFlush));
  if (!recorder_->end()->success) throw RunError(recorder_->end()->reason);
  return recorder_->end()->reason;
}

void MeetingPoint::wait_in_lobby() {
  try {
    connections_->wait_in_lobby(0, [&](ClientId client) { return connections_->has(client); });
  } catch (const RunError& error) {
    recorder_->fail(error.what());
  }
}

void MeetingPoint::start_clock() {
  clock_start_ = Clock::now();
  clock_offset_ = run_keeper_->time_offset();
}

void MeetingPoint::handle_received(Result<Message> received) {
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](const Frame& frame) {
                   if (frame.header.type == FrameType::address) return note_address(frame);
                   if (memberships_) memberships_->handle_frame(frame);
                   recorder_->take(frame);  // the recorder also counts the frame's bytes
                 },
                 [&](const Connections::Lost& lost) { handle_lost_peers(lost); },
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
    if (connections_->rank_of(client) == rank && coordinator_->is_present(client)) return;  // a second hello
    return connections_->refuse(
        rank, "client.id = " + std::to_string(client) + ": the peers' run has begun; nobody can join it now");
  }
  if (connections_->seat(applicant) != Connections::Seat::none)
    connections_->send(client, encode_text(FrameType::welcome, run_id_, client, ""));
}

// Stores a peer's address. The last address to arrive introduces all peers to one another.
void MeetingPoint::note_address(const Frame& frame) {
  run_keeper_->times()->join(frame.header.client, frame.header.client,
                             "client " + std::to_string(frame.header.client));
  const std::string address = decode_text(frame).value_or("");
  if (newcomers_.erase(frame.header.client) > 0) return add_member(frame.header.client);
  if (introduced_ || !membership::is_address(address)) return;
  addresses_[frame.header.client] = address;
  completed_.erase(frame.header.client);
  if (frame.header.round > 0) completed_[frame.header.client] = frame.header.round - 1;
  if (std::ssize(addresses_) == coordinator_->population()) introduce_peers();
}

void MeetingPoint::introduce_peers() {
  introduced_ = true;
  if (min_peers_ > 0) return begin_memberships();
  std::vector<std::string> roster;
  roster.reserve(addresses_.size());
  for (const auto& entry : addresses_) roster.push_back(entry.second);
  const std::vector<ClientId> peers = connections_->clients();
  for (const ClientId client : peers) connections_->send(client, encode_roster(run_id_, client, roster));
  for (const ClientId client : peers) recorder_->join(client);
}

void MeetingPoint::handle_lost_peers(const Connections::Lost& lost) {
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

// Sends heartbeats, which detect dead peers as disconnections, and tell live ones that the server is up.
void MeetingPoint::ping() {
  if (Clock::now() - last_ping_ < kPingInterval) return;
  last_ping_ = Clock::now();
  for (const ClientId client : connections_->clients())
    connections_->send(client, encode_signal(FrameType::heartbeat, run_id_, client));
}

void MeetingPoint::look_into(const RunFolder& folder) {
  if (min_peers_ > 0) earlier_.emplace(folder, options_.flag("run.resume"));
}

bool MeetingPoint::can_peers_continue() const {
  return earlier_ && std::ranges::any_of(completed_, [&](const auto& entry) {
           return earlier_->can_continue_at(entry.second, coordinator_->version());
         });
}

// Returns whether to resume without all peers. Waits less if surviving peers, which reconnect at once, can
// continue the run; other peers first have to be started.
bool MeetingPoint::may_resume_with_fewer() {
  if (min_peers_ == 0 || !options_.flag("run.resume")) return false;
  const bool has_enough = std::ssize(addresses_) >= min_peers_;
  enough_since_ = has_enough ? std::optional(enough_since_.value_or(Clock::now())) : std::nullopt;
  if (!has_enough) return false;
  const double waited = seconds_since(*enough_since_);
  return waited >= options_.real(kPeersTimeout) ||
         (waited >= options_.real("server.client_timeout_s") && can_peers_continue());
}

// If the peers keep their model, the coordinator begins with their first membership.
void MeetingPoint::begin_memberships() {
  memberships_.emplace(static_cast<Owner&>(*this), *connections_, run_id_);
  std::vector<ClientId> peers;
  for (const ClientId client : connections_->clients()) {
    if (addresses_.contains(client)) {
      peers.push_back(client);
      add_member(client);
    } else {
      newcomers_.insert(client);
    }
  }
  if (can_peers_continue()) return memberships_->start_leader(min_peers_);
  const Round version = coordinator_->version();
  if (earlier_) earlier_->discard();
  entered_.insert(peers.begin(), peers.end());
  recorder_->begin(peers, version);
  memberships_->start_leader(min_peers_, membership::StateId{version, 0});
}

// Ends the peer's registration with an empty roster. Addresses come with the membership.
void MeetingPoint::add_member(ClientId client) {
  const std::vector<std::string> nobody(static_cast<std::size_t>(coordinator_->population()));
  connections_->send(client, encode_roster(run_id_, client, nobody));
  memberships_->add(client);
}

void MeetingPoint::expel(ClientId client, const std::string& reason) {
  if (recorder_->end()) return;
  recorder_->expel(client, reason);
  memberships_->dismiss(client, reason);
}

void MeetingPoint::forget(ClientId client, const std::string& reason, bool /*is_loss*/) {
  recorder_->leave(client, reason);
  if (memberships_->has(client))
    last_loss_ = "client " + std::to_string(client) + " is lost (" + reason + ")";
  entered_.erase(client);
  newcomers_.erase(client);
}

// Lets all-reduces count only up to the round after the last recorded one, so that every member can still
// send the model of the round being recorded. Also dismisses expelled peers.
void MeetingPoint::sync_with_recorder() {
  for (const ClientId client : std::set(entered_)) {
    if (!coordinator_->is_present(client)) memberships_->dismiss(client, "expelled");
  }
  if (earlier_ && coordinator_->is_running()) earlier_->save_if_best(*run_keeper_, *coordinator_);
  memberships_->allow_steps_to(coordinator_->version() + 1);
}

void MeetingPoint::wait_for_min_peers(bool is_stopped) {
  auto& wait = memberships_->wait(Clock::now());
  if (!wait || recorder_->end()) return;
  const std::string lack = memberships_->peer_count() >= min_peers_
                               ? PeerCoordinator::kModelIsLost
                               : std::to_string(memberships_->peer_count()) + " of " +
                                     options_.raw("data.clients") +
                                     " peers are left, topology.min_peers = " + std::to_string(min_peers_);
  const std::string limit = std::string(kPeersTimeout) + " = " + options_.raw(kPeersTimeout);
  if (is_stopped) return recorder_->fail(last_loss_ + "; " + lack);
  if (seconds_since(wait->since) >= options_.real(kPeersTimeout))
    return recorder_->fail(last_loss_ + "; " + lack + ", after " + limit);
  if (!std::exchange(wait->is_logged, true)) log_warning(lack + "; waiting for " + limit);
}

void MeetingPoint::enter(const membership::Membership& formed) {
  if (recorder_->end()) return;
  const std::vector<ClientId>& members = formed.group.members;
  const Round completed = formed.state.step;
  const bool goes_on = !coordinator_->is_running();
  if (goes_on) {
    if (!earlier_->can_continue_at(completed, coordinator_->version()))
      return recorder_->fail(PeerCoordinator::kModelIsLost);
    log_info(std::to_string(members.size()) + " peers go on after round " + std::to_string(completed));
    const Round version = earlier_->record_rounds_before(completed, *coordinator_, *run_keeper_);
    start_clock();
    recorder_->begin({}, version);
  }
  for (const ClientId client : members) {
    if (!entered_.insert(client).second) continue;
    if (!goes_on)
      log_info("client " + std::to_string(client) + " joins after round " + std::to_string(completed));
    recorder_->rejoin(client, completed + 1);
  }
  if (!coordinator_->take_over(completed)) return;
  for (const ClientId client : members)
    tell(client, encode_report(run_id_, {{.client = client, .round = completed}}));
}

void MeetingPoint::tell(ClientId client, const Frame& frame) {
  if (recorder_->end()) return;
  run_keeper_->count_control(frame.wire_bytes());
  connections_->ask(client, 1);
  connections_->send(client, frame);
}

// Tells the peers that are not members that the run is over. The recorder has told the members.
void MeetingPoint::dismiss_newcomers() {
  const Finish& end = *recorder_->end();
  for (const ClientId client : connections_->clients()) {
    if (!coordinator_->is_present(client))
      connections_->send(client, encode_finish(run_id_, client, end.reason, end.success));
  }
  if (earlier_) earlier_->remove_files();
}

}  // namespace gossamer
