#include "peers/coordinator/peer_recorder.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "comms/codec.h"
#include "comms/topologies/gossip.h"
#include "compression/compressor.h"
#include "compression/model_codec.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "peers/gossip/gaia_centre.h"
#include "server/keeper/extra_checkpoints.h"
#include "server/keeper/time_book.h"

namespace gossamer {
namespace {

void plan_checkpoints(ExtraCheckpoints& extra, PeerCoordinator& coordinator) {
  using Extra = PeerCoordinator::Extra;
  extra.add_cost(coordinator.version(), coordinator.gathering_s());
  coordinator.gather_states(extra.is_due_every_round() ? Extra::each_round
                            : extra.is_due()           ? Extra::once
                                                       : Extra::none);
}

// Returns what the peers of a resumed run send each other before its first round.
std::uint64_t bytes_of_public_copies(const GossipPlan& plan, const PeerCoordinator& coordinator) {
  std::uint64_t copies = 0;
  for (Rank peer = 0; peer < coordinator.population(); ++peer)
    copies += plan.row(peer, coordinator.version()).size() - 1;
  return copies * (kFrameHeaderBytes + coordinator.model()->values.size() * sizeof(float));
}

}  // namespace

PeerRecorder::PeerRecorder(const Options& options, PeerCoordinator& coordinator, RunKeeper& keeper, Send send,
                           std::function<Seconds()> now)
    : coordinator_(coordinator),
      keeper_(keeper),
      send_(std::move(send)),
      now_(std::move(now)),
      run_id_(options.digest()),
      needs_all_links_(peers_are_centres(options)),
      explains_gaps_(!options.chosen("run.eval_every") && evaluates_at_server(options)) {
  if (const auto plan = topologies().make(options)->gossip_plan(static_cast<int>(coordinator.population()))) {
    links_.emplace(plan->graph());
    if (coordinator.version() > 0 && PeerPace(options).exchanges_together() && sends_differences(options))
      keeper_.count_control(bytes_of_public_copies(*plan, coordinator));
  }
  // Time the rounds as overlapping: a peer's report may arrive before the previous round is closed.
  keeper_.times()->set_pace({.lockstep = false});
  coordinator_.limit_grants(keeper_.grants_left());
  // Gather states once at first: it is not known yet how long that and the rounds take.
  if (keeper_.extra_checkpoints() != nullptr) coordinator_.gather_states(PeerCoordinator::Extra::once);
}

void PeerRecorder::join(ClientId client) {
  PeerActions actions = coordinator_.joined(client, now_());
  if (coordinator_.is_running() && !std::exchange(began_, true)) {
    for (ClientId peer = 0; peer < coordinator_.population(); ++peer) send_model(peer);
  }
  perform(std::move(actions));
}

void PeerRecorder::begin(const std::vector<ClientId>& peers, Round version) {
  began_ = true;
  for (const ClientId peer : peers) send_model(peer);
  perform(coordinator_.begin(peers, version));
}

void PeerRecorder::send_model(ClientId peer) {
  const ClientId owner = coordinator_.stand_in_for(peer);
  send_to_peer(peer,
               encode_model(run_id_, coordinator_.version(), peer, owner == peer ? 0 : kStateOfAnotherPeer,
                            as_they_are(coordinator_.start_of(owner))));
}

void PeerRecorder::leave(ClientId client, const std::string& reason) {
  if (!coordinator_.is_present(client)) return;
  log_warning("client " + std::to_string(client) + " is lost: " + reason);
  note_fault(client, reason);
  keeper_.times()->leave(client);
  PeerActions actions = coordinator_.left(client, reason, now_());
  for (ClientId peer = 0; began_ && peer < coordinator_.population(); ++peer) {
    if (coordinator_.is_present(peer)) send_to_peer(peer, encode_signal(FrameType::lost, run_id_, client));
  }
  perform(std::move(actions));
  fail_if_in_parts("client " + std::to_string(client) + " is lost (" + reason + ")");
  cancel_late();
}

void PeerRecorder::note_fault(ClientId client, const std::string& reason) {
  if (began_ && !end_) keeper_.note({"client " + std::to_string(client), coordinator_.version() + 1, reason});
}

// The other end is told, so that it does not wait, and confirms the loss if it is alive.
void PeerRecorder::lose_link(ClientId witness, ClientId other) {
  if (end_ || !links_ || !links_->report_loss(witness, other) || !coordinator_.is_present(other)) return;
  if (!links_->is_cut(witness, other))
    return send_to_peer(other, encode_signal(FrameType::lost, run_id_, witness));
  const std::string link = "has no link to client " + std::to_string(witness);
  const std::string cause =
      "client " + std::to_string(other) + ' ' + link + " (can they reach each other's client.listen?)";
  log_warning(cause);
  note_fault(other, link);
  if (needs_all_links_) return fail(cause + "; topology.gossip.method = gaia needs every link");
  fail_if_in_parts(cause);
}

void PeerRecorder::fail_if_in_parts(const std::string& cause) {
  if (end_ || !began_ || !links_) return;
  const auto part = links_->smallest_part([this](ClientId peer) { return coordinator_.is_present(peer); });
  if (part.empty()) return;
  fail(cause + "; this cuts client " + std::to_string(part.front()) +
       (part.size() > 1 ? " and " + std::to_string(part.size() - 1) + " more" : "") +
       " off from the other peers, so their models would never agree");
}

void PeerRecorder::cancel_late() {
  for (const ClientId client : coordinator_.take_late())
    send_to_peer(client, encode_signal(FrameType::cancel, run_id_, client, coordinator_.version() + 1));
}

void PeerRecorder::skip_evaluation(Round round) {
  keeper_.skip_evaluation(round);
  if (!coordinator_.can_save() && std::exchange(explains_gaps_, false))
    log_info(
        "not every round is evaluated, since that would add much to the peers' traffic; run.eval_every "
        "chooses the rounds");
}

void PeerRecorder::take(const Frame& frame) {
  const ClientId client = frame.header.client;
  count(frame);
  if (client >= coordinator_.population() || !coordinator_.is_present(client)) return;
  switch (frame.header.type) {
    case FrameType::ready:
      coordinator_.ready(client, frame.header.round);
      cancel_late();
      break;
    case FrameType::report:
      if (auto report = decode_report(frame)) {
        keeper_.times()->take_notes(client, frame.header.notes, frame.header.samples);
        if (report.value().training.stopped_early > 0) keeper_.times()->note_late(client);
        perform(coordinator_.reported(report.value(), now_()));
      }
      break;
    case FrameType::state:
      perform(coordinator_.shown(frame, now_()));
      break;
    case FrameType::lost:
      lose_link(client, static_cast<ClientId>(frame.header.sequence));
      break;
    case FrameType::leave:
      leave(client, decode_text(frame).value_or("no reason given"));
      break;
    default:
      break;
  }
}

void PeerRecorder::stop() { perform(coordinator_.stop(now_())); }

void PeerRecorder::perform(PeerActions actions) {
  while (!actions.empty()) {
    PeerActions next;
    for (const PeerAction& action : actions) {
      if (const auto* grant = std::get_if<Grant>(&action)) {
        if (keeper_.end() != nullptr)
          return perform(coordinator_.end(keeper_.end()));  // the run had ended before it was resumed
        if (!keeper_.spend_grant(grant->round)) throw std::logic_error("a grant beyond the privacy budget");
        perform(*grant);
      }
      if (const auto* show = std::get_if<Show>(&action)) {
        for (const ClientId client : show->clients) {
          Frame frame = encode_signal(FrameType::show, run_id_, client, show->round);
          if (show->model_suffices) mark_model_only(frame.header);
          send_to_peer(client, frame);
        }
      }
      if (const auto* expel = std::get_if<Expel>(&action)) perform(*expel);
      if (const auto* commit = std::get_if<Commit>(&action)) {
        if (!coordinator_.evaluates()) skip_evaluation(commit->metrics.round);
        if (!coordinator_.can_save()) keeper_.skip_checkpoint(commit->metrics.round);
        if (before_commit) before_commit();
        const auto accuracy = keeper_.commit(*commit, coordinator_);
        if (ExtraCheckpoints* const extra = keeper_.extra_checkpoints())
          plan_checkpoints(*extra, coordinator_);
        next = keeper_.end() != nullptr ? coordinator_.end(keeper_.end())
                                        : coordinator_.committed(accuracy, now_());
      }
      if (const auto* finish = std::get_if<Finish>(&action)) {
        end_ = *finish;
        for (ClientId client = 0; client < coordinator_.population(); ++client) {
          if (!coordinator_.is_present(client)) continue;
          send_to_peer(client, encode_finish(run_id_, client, finish->reason, finish->success));
        }
      }
    }
    actions = std::move(next);
  }
}

void PeerRecorder::perform(const Grant& grant) {
  for (const ClientId client : grant.present) {
    const bool shows = std::ranges::contains(grant.show, client);
    Frame frame = encode_signal(FrameType::grant, run_id_, client, grant.round, shows ? 1 : 0);
    frame.header.weight = coordinator_.scale_of(client);
    if (grant.model_suffices) mark_model_only(frame.header);
    send_to_peer(client, frame);
  }
}

void PeerRecorder::perform(const Expel& expel) {
  leave(expel.client, expel.reason);
  send_to_peer(expel.client,
               encode_rejection(run_id_, expel.client, coordinator_.version(), expel.reason, true));
}

// A simulation's bytes must not depend on the wall clock, as extra checkpoints do.
void PeerRecorder::count(const Frame& frame) {
  keeper_.count_control(keeper_.is_simulated() ? coordinator_.bytes_without_extra_checkpoint(frame)
                                               : frame.wire_bytes());
}

void PeerRecorder::send_to_peer(ClientId client, const Frame& frame) {
  count(frame);
  send_(client, frame);
}

}  // namespace gossamer
