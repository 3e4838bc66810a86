#include "peers/data_parallel/peer_sums.h"

#include <utility>

#include "comms/collectives/zmq_link_source.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/system/memory.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;

constexpr auto kRetryInterval = 100ms;  // between attempts to connect or to host
constexpr auto kLongestPoll = 2ms;

std::unique_ptr<LinkSource> links_of_peer(const Options& options, const PeerSums::Settings& peer) {
  const ZmqLimits& limits = peer.meeting.server.limits;
  ZmqLinkSettings settings;
  settings.listen = options.text("client.listen");
  settings.insecure = options.flag("security.insecure");
  settings.keys = peer.link_keys;
  settings.trusts_loopback = settings.shares_memory = true;
  settings.group = checksum_of(peer.terms);
  settings.heartbeat_interval = limits.heartbeat_interval;
  settings.heartbeat_timeout = limits.heartbeat_timeout;
  auto links = make_zmq_link_source(settings, [](std::unique_ptr<Link> link) { return link; });
  static_cast<void>(links->listen());  // an unusable address is reported at once
  return links;
}

}  // namespace

PeerSums::PeerSums(const Options& options, const Layouts& layouts, Settings settings, Callbacks caller)
    : options_(options),
      settings_(std::move(settings)),
      self_(options.integer("client.id")),
      caller_(std::move(caller)),
      hello_(loop_hello(settings_.meeting.plain)),
      introduction_{self_,
                    options.integer("data.clients"),
                    options.integer("topology.min_peers"),
                    options.integer("server.start_clients"),
                    false,
                    settings_.terms,
                    settings_.needs_majority,
                    options.real("topology.stuck_timeout_s")},
      transport_(make_zmq_client({.connect = options.text("server.connect"),
                                  .reconnect_min = 20ms,
                                  .reconnect_max = kRetryInterval,
                                  .keys = settings_.client_keys,
                                  .limits = settings_.meeting.server.limits})),
      handshake_({self_}, settings_.meeting.patience, Clock::now()),
      topology_(topologies().make(options)),
      links_(links_of_peer(options, settings_)),
      sums_(*topology_, *links_,
            {.self = self_,
             .most_state_floats = usable_memory() / sizeof(float),
             .read_state = caller_.read_state,
             .tell = [this](membership::Answer answer) { send_answer(std::move(answer)); },
             .keeps_waiting =
                 [this] {
                   handle_arrived_frames();
                   return caller_.keeps_waiting();
                 },
             .means = make_means(layouts),
             .copied =
                 [this] {
                   send_answer(membership::StateCopied{self_, sums_.group().number});
                 }}) {
  sums_.set_initial_state(initial_state_id(settings_.first_step));
}

// Returns a unique id for this peer's initial state, so that all peers adopt the lowest peer's model.
membership::StateId PeerSums::initial_state_id(Round step) const noexcept {
  return {step, handshake_.attempt() + static_cast<std::uint64_t>(self_) +
                    static_cast<std::uint64_t>(Clock::now().time_since_epoch().count())};
}

std::vector<RepeatableMean*> PeerSums::make_means(const Layouts& layouts) {
  std::vector<RepeatableMean*> all;
  for (const ParameterLayout* layout : layouts) {
    all.push_back(&means_.emplace_back(options_, *layout, *topology_, static_cast<Rank>(self_),
                                       static_cast<int>(introduction_.population)));
  }
  return all;
}

ElasticAllReduce::Outcome PeerSums::advance() {
  handle_arrived_frames(Clock::now() + (sums_.waits_for_leader() ? kLongestPoll : 0ms));
  ElasticAllReduce::Outcome outcome = sums_.progress(Clock::now() + kLongestPoll);
  if (std::holds_alternative<ElasticAllReduce::Counted>(outcome)) ++seniority_;
  if (sums_.is_at_rest()) introduction_.is_running = true;
  return outcome;
}

void PeerSums::add(Input input) {
  input.context.round = sums_.state()->step + 1;
  if (input.weight) means_.at(input.mean).let_density_fall(input.context.round);
  sums_.add(std::move(input));
}

void PeerSums::end_step(std::string terms) {
  step_terms_ = std::move(terms);
  sums_.end_step();
}

void PeerSums::set_loop_blocked(bool waits) noexcept {
  waits_since_ = waits ? std::min(waits_since_.load(), Clock::now()) : Clock::time_point::max();
}

void PeerSums::report_loop_blocked() {
  const bool waits = waits_since_.load() < Clock::now() - 1s;  // report only waits over 1 s
  if (std::exchange(is_known_to_wait_, waits) != waits) send_answer(membership::LoopBlocked{self_, waits});
}

void PeerSums::leave(const std::string& reason) {
  const auto end = Clock::now() + settings_.meeting.server.limits.heartbeat_timeout;
  while (others_copy_state_ && Clock::now() < end) handle_arrived_frames(Clock::now() + kLongestPoll);
  if (!handshake_.is_welcome(self_)) return;
  static_cast<void>(transport_->send(0, encode_text(FrameType::leave, 0, self_, reason)));
  static_cast<void>(transport_->flush(Clock::now() + 1s));
}

void PeerSums::handle_arrived_frames(Clock::time_point deadline) {
  handshake_.is_welcome(self_) ? report_loop_blocked() : send_hellos();
  for (;; deadline = Clock::now()) {
    const Result<Message> received = transport_->receive(deadline);
    const Handshake::News news = handshake_.hear(received, Clock::now());
    if (news == Handshake::News::lost) {
      log_info("the rendezvous is lost: " + received.fault().reason);
      sums_.reconnected();
      is_known_to_wait_ = others_copy_state_ = false;
    }
    if (news == Handshake::News::welcome) send_answer(introduction_);
    if (received) handle_frame(received.value().frame);
    if (!received && received.fault().kind == FaultKind::timeout) break;
    // The lost frame may have been the leader's verdict on a step, so this peer cannot go on.
    if (!received && received.fault().kind == FaultKind::malformed)
      throw RunError("an invalid frame from the rendezvous: " + received.fault().reason);
  }
  if (handshake_.is_out_of_patience(Clock::now(), transport_->last_heard()))
    throw RunError(handshake_.silence("a rendezvous at " + options_.text("server.connect")));
}

void PeerSums::send_hellos() {
  if (host_ && host_->has_failed()) host_.reset();
  if (!host_ && settings_.may_host && Clock::now() >= next_try_) try_to_host_meeting();
  for (const auto& due : handshake_.due(Clock::now()))
    static_cast<void>(transport_->send(0, due.frame(hello_)));
}

void PeerSums::try_to_host_meeting() {
  next_try_ = Clock::now() + kRetryInterval;
  try {
    host_.emplace(settings_.meeting);
    log_info("peer " + std::to_string(self_) + " hosts the rendezvous at " + options_.text("server.connect"));
  } catch (const TransportError&) {
    // This peer cannot host: the address belongs to another machine, or another process has bound it.
  }
}

void PeerSums::handle_frame(const Frame& frame) {
  const std::string name = "peer " + std::to_string(self_) + ": ";
  if (frame.header.type == FrameType::refuse || frame.header.type == FrameType::finish) {
    others_copy_state_ = false;
    const std::string text = decode_text(frame).value_or("refused without a reason");
    Failure failure{code_in(frame)};
    if (failure.code == FailureCode::differs) failure.subject = text.substr(0, text.find(" = "));
    if (frame.header.type == FrameType::refuse) throw Coded(ConfigError(name + text), failure);
    throw Coded(RunError(name + text), failure);
  }
  if (frame.header.type != FrameType::membership) return;
  if (const auto heard = sums_.handle_order(frame); !heard)
    throw RunError("an invalid frame from the rendezvous: " + heard.fault().reason);
  const membership::Order order = membership::decode_order(frame).value();
  if (const auto* warning = std::get_if<membership::Warning>(&order))
    return log_warning(name + printable(warning->text));
  // Any order but ShrunkQuorum shows that the other members have finished copying the state.
  others_copy_state_ &= std::holds_alternative<membership::ShrunkQuorum>(order);
}

void PeerSums::send_answer(membership::Answer answer) {
  others_copy_state_ |= std::holds_alternative<membership::StateCopied>(answer);
  if (auto* vote = std::get_if<membership::Vote>(&answer)) {
    vote->seniority = seniority_;
    vote->terms = step_terms_;
  }
  static_cast<void>(transport_->send(0, membership::encode(0, answer)));
}

}  // namespace gossamer
