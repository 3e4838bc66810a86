#include "server/shards/shard_role.h"

#include <vector>

#include "comms/codec.h"
#include "core/errors/run_ended.h"
#include "core/overloaded.h"
#include "core/settings/agreed_digest.h"
#include "server/driver/intervals.h"
#include "server/shards/remote_shards.h"

namespace gossamer {

ShardRole::ShardRole(const Options& options, const ParameterLayout& layout, std::size_t shard,
                     Transport& transport)
    : options_(options),
      run_id_(options.digest()),
      number_(shard),
      id_(id_of_shard(options, shard)),
      transport_(transport),
      connections_(options, layout, transport,
                   {.population = options.integer("data.clients"),
                    .assigns_ids = false,
                    // Off under mpirun, which has no endpoint.
                    .guards_floods = !transport.endpoint().empty(),
                    .answers = {FrameType::update}}),
      layout_(layout) {}

std::string ShardRole::run(const std::string& address, std::chrono::duration<double> patience,
                           const std::function<bool()>& stop_requested) {
  const Hello hello{agreed_digest(options_), layout_.fingerprint(), 0, kProtocolVersion,
                    options_.integer("server.shards")};
  if (!handshake_) handshake_.emplace(std::vector<ClientId>{id_}, patience, Clock::now());
  handshake_->renew_patience(Clock::now());
  while (!end_) {
    const Clock::time_point now = Clock::now();
    if (stop_requested()) {
      static_cast<void>(
          transport_.send(0, encode_text(FrameType::leave, run_id_, id_, "stopped by a signal")));
      static_cast<void>(transport_.flush(now + kDriverFlush));
      return "signal";
    }
    if (handshake_->is_out_of_patience(now, transport_.last_heard()))
      throw RunError(handshake_->silence("shard 0"));
    for (const Handshake::Greeting& greeting : handshake_->due(now))
      static_cast<void>(transport_.send(greeting.to, greeting.frame(hello, run_id_)));
    auto received = transport_.receive(now + kDriverPoll);
    const bool was_welcome = is_registered();
    const Handshake::News news = handshake_->hear(received, Clock::now());
    if (news == Handshake::News::welcome) registered(address);
    if (news == Handshake::News::lost) handshake_->greet_again(0);
    if (news == Handshake::News::lost && was_welcome) first_shard_lost(received.fault().reason);
    handle_received(std::move(received));
  }
  return *end_;
}

void ShardRole::handle_received(Result<Message> received) {
  if (received && received.value().from == 0) {
    // Under mpirun rank 0 also runs clients, so tell shard 0's frames from theirs by type.
    const FrameType type = received.value().frame.header.type;
    if (type != FrameType::hello && !is_from_member(type)) return handle_first_shard(received.value().frame);
  }
  std::visit(Overloaded{
                 [](std::monostate) {}, [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](const Frame& frame) {
                   if (frame.header.type == FrameType::update) take_part(frame);
                   if (frame.header.type == FrameType::leave) handle_lost_clients({frame.header.client});
                 },
                 [&](const Connections::Lost& lost) { handle_lost_clients(lost.clients); },
                 [](const Connections::Garbled&) {},  // only shard 0 expels
             },
             connections_.take(std::move(received)));
}

void ShardRole::handle_first_shard(const Frame& frame) {
  if (frame.header.type == FrameType::refuse)
    throw ConfigError("refused by shard 0: " + decode_text(frame).value_or("no reason"));
  if (frame.header.type != FrameType::finish) return obey(frame);
  end_ = decode_text(frame).value_or("no reason");
  if (is_failure(frame)) throw RunEnded(*end_);
}

void ShardRole::admit(const Connections::Applicant& applicant) {
  const std::optional<Rank> before = connections_.rank_of(applicant.client);
  const Connections::Seat seat = connections_.seat(applicant);
  if (seat == Connections::Seat::none) return;
  // Close the displaced connection, so that its client registers again if this hello was a stale one.
  if (before && before != applicant.message.from && !transport_.endpoint().empty())
    transport_.disconnect(*before);
  connections_.send(applicant.client, encode_text(FrameType::welcome, run_id_, applicant.client, ""));
  if (seat == Connections::Seat::fresh) link(applicant.client);
}

void ShardRole::handle_lost_clients(const std::vector<ClientId>& clients) {
  for (const ClientId client : clients) {
    connections_.remove(client);
    unlink(client);
  }
}

void ShardRole::tell(const Frame& frame) {
  if (const auto sent = send_patiently(transport_, 0, frame); !sent)
    throw RunError("shard 0 is lost: " + sent.fault().reason);
}

Result<std::monostate> send_patiently(Transport& transport, Rank to, const Frame& frame) {
  auto deadline = Transport::Clock::now() + kDriverFlush;
  for (;;) {
    auto sent = transport.send(to, frame);
    const auto now = Transport::Clock::now();
    if (!sent && transport.is_sending()) deadline = now + kDriverFlush;
    if (sent || sent.fault().kind != FaultKind::timeout || now >= deadline) return sent;
    static_cast<void>(transport.flush(now + kDriverPoll));
  }
}

}  // namespace gossamer
