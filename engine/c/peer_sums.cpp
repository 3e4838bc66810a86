#include "engine/c/peer_sums.h"

#include <filesystem>
#include <utility>

#include "comms/collectives/zmq_link_source.h"
#include "comms/curve_keys.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/memory.h"
#include "engine/configuration.h"
#include "engine/limits.h"
#include "engine/security.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;

constexpr auto kBetweenTries = 100ms;  // to connect, and to host

// With keys only a peer that has the server's secret can host.
std::optional<ZmqServerKeys> keys_of_host(const Options& options) {
  if (!has_key_folder(options) || options.text("security.clients").empty()) return std::nullopt;
  const auto secret = std::filesystem::path(options.text("security.key_file")) / "server.key";
  if (!std::filesystem::exists(secret)) return std::nullopt;
  return ZmqServerKeys{read_secret_key(secret), options.text("security.clients")};
}

std::unique_ptr<LinkSource> links_of_peer(const Options& options, const std::string& terms) {
  const ZmqLimits limits = meeting_limits(options);
  ZmqLinkSettings settings;
  settings.listen = options.text("client.listen");
  settings.insecure = options.flag("security.insecure");
  settings.keys = peer_keys(options);
  settings.group = checksum_of(terms);
  settings.heartbeat_interval = limits.heartbeat_interval;
  settings.heartbeat_timeout = limits.heartbeat_timeout;
  settings.linger = 0ms;  // a link is dropped only after a verdict, or without one
  auto links = make_zmq_link_source(settings, [](std::unique_ptr<Link> link) { return link; });
  static_cast<void>(links->listen());  // an unusable address is reported at once
  return links;
}

}  // namespace

PeerSums::PeerSums(const Options& options, const ParameterLayout& layout, const std::string& terms,
                   Caller caller)
    : options_(options),
      self_(options.integer("client.id")),
      caller_(std::move(caller)),
      hello_(loop_hello(Options(full_schema()))),
      introduction_{options.integer("data.clients"), options.integer("topology.min_peers"),
                    options.integer("server.start_clients"), false, terms},
      host_keys_(keys_of_host(options)),
      transport_(make_zmq_client({.connect = options.text("server.connect"),
                                  .reconnect_min = 20ms,
                                  .reconnect_max = kBetweenTries,
                                  .keys = client_keys(options),
                                  .limits = meeting_limits(options)})),
      handshake_({self_}, patience(options, "client.server_timeout_s"), Clock::now()),
      topology_(topologies().make(options)),
      links_(links_of_peer(options, terms)),
      mean_(options, layout, *topology_, static_cast<Rank>(self_),
            static_cast<int>(introduction_.population)),
      sums_(*topology_, *links_,
            {.self = self_,
             .most_state_floats = usable_memory() / sizeof(float),
             .read_state = caller_.read_state,
             .tell = [this](const Frame& frame) { tell(frame); },
             .keeps_waiting =
                 [this] {
                   listen();
                   return caller_.keeps_waiting();
                 },
             .mean = &mean_}) {
  // No two first models count as equal, so all take that of the lowest id.
  sums_.hold({0, handshake_.attempt() + static_cast<std::uint64_t>(self_)});
}

ElasticAllReduce::Outcome PeerSums::advance() {
  constexpr auto kTurn = 2ms;
  listen(Clock::now() + (sums_.waits_for_leader() ? kTurn : 0ms));
  ElasticAllReduce::Outcome outcome = sums_.progress(Clock::now() + kTurn);
  if (std::holds_alternative<ElasticAllReduce::Counted>(outcome)) ++seniority_;
  if (sums_.is_at_rest()) introduction_.is_running = true;
  return outcome;
}

void PeerSums::start(Input input) {
  step_terms_ = std::move(input.terms);
  if (!input.weight) return sums_.start(input.values);
  sums_.start_mean(input.values, *input.weight, {sums_.state()->step + 1, input.loss});
}

void PeerSums::leave(const std::string& reason) {
  if (!handshake_.is_welcome(self_)) return;
  static_cast<void>(transport_->send(0, encode_text(FrameType::leave, 0, self_, reason)));
  static_cast<void>(transport_->flush(Clock::now() + 1s));
}

void PeerSums::listen(Clock::time_point deadline) {
  if (!handshake_.is_welcome(self_)) greet();
  for (;; deadline = Clock::now()) {
    const Result<Message> received = transport_->receive(deadline);
    const Handshake::News news = handshake_.hear(received, Clock::now());
    if (news == Handshake::News::lost) {
      log_info("the rendezvous is lost: " + received.fault().reason);
      sums_.reconnected();
    }
    if (news == Handshake::News::welcome) static_cast<void>(transport_->send(0, introduction_.frame(self_)));
    if (received) hear(received.value().frame);
    if (!received && received.fault().kind == FaultKind::timeout) break;
    if (!received && received.fault().kind == FaultKind::malformed)  // it may have been a verdict
      throw RunError("an invalid frame from the rendezvous: " + received.fault().reason);
  }
  if (handshake_.is_out_of_patience(Clock::now(), transport_->last_heard()))
    throw RunError(handshake_.silence("a rendezvous at " + options_.text("server.connect")));
}

void PeerSums::greet() {
  if (host_ && host_->has_failed()) host_.reset();
  if (!host_ && Clock::now() >= next_try_) try_to_host();
  for (const auto& due : handshake_.due(Clock::now()))
    static_cast<void>(transport_->send(0, due.frame(hello_)));
}

void PeerSums::try_to_host() {
  next_try_ = Clock::now() + kBetweenTries;
  if (!options_.text("security.key_file").empty() && !host_keys_) return;
  try {
    host_.emplace(options_, options_.text("server.connect"), host_keys_);
    log_info("peer " + std::to_string(self_) + " hosts the rendezvous at " + options_.text("server.connect"));
  } catch (const TransportError&) {
    // The address is another machine's, or another process has it.
  }
}

void PeerSums::hear(const Frame& frame) {
  const auto reason = [&] {
    return "peer " + std::to_string(self_) + ": " + decode_text(frame).value_or("refused without a reason");
  };
  if (frame.header.type == FrameType::refuse) throw ConfigError(reason());
  if (frame.header.type == FrameType::finish) throw RunError(reason());
  if (!membership::is_order(frame.header.type)) return;
  if (const auto heard = sums_.heard(frame); !heard)
    throw RunError("an invalid frame from the rendezvous: " + heard.fault().reason);
}

void PeerSums::tell(const Frame& frame) {
  const bool is_vote = frame.header.type == FrameType::ready;
  static_cast<void>(transport_->send(0, is_vote ? with_terms(frame, seniority_, step_terms_) : frame));
}

}  // namespace gossamer
