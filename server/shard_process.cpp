#include "server/shard_process.h"

#include <utility>
#include <vector>

#include "comms/codec.h"
#include "core/agreed_digest.h"
#include "core/error.h"
#include "core/overloaded.h"
#include "core/run_ended.h"
#include "server/intervals.h"
#include "server/remote_shards.h"

namespace gossamer {

ShardProcess::ShardProcess(const Options& options, const Parameters& initial, std::size_t shard,
                           Transport& transport)
    : options_(options),
      layout_(*initial.layout),
      run_id_(options.digest()),
      id_(id_of_shard(options, shard)),
      number_(shard),
      transport_(transport),
      connections_(options, layout_, transport,
                   {.population = options.integer("data.clients"),
                    .assigns_ids = false,
                    .guards_floods = !transport.endpoint().empty(),  // a rank of mpirun has no address
                    .answers = {FrameType::update}}),
      shard_(options, ShardPlan(layout_, options.integer("server.shards")).part(initial, shard)) {}

std::string ShardProcess::run(const std::string& address, std::chrono::duration<double> patience,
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
    const bool was_welcome = handshake_->is_welcome(id_);
    const Handshake::News news = handshake_->hear(received, Clock::now());
    if (news == Handshake::News::welcome) tell(encode_text(FrameType::address, run_id_, id_, address));
    // Orders may have been lost with the connection.
    if (news == Handshake::News::lost && was_welcome)
      throw RunError("shard 0 is lost: " + received.fault().reason);
    take(std::move(received));
  }
  return *end_;
}

void ShardProcess::take(Result<Message> received) {
  if (received && received.value().from == 0) {
    // Under mpirun rank 0 also has clients.
    const FrameType type = received.value().frame.header.type;
    if (type != FrameType::hello && !is_from_member(type)) return obey(received.value().frame);
  }
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](const Frame& frame) {
                   if (frame.header.type == FrameType::update) take_part(frame);
                   if (frame.header.type == FrameType::leave) lose({frame.header.client});
                 },
                 [&](const Connections::Lost& lost) { lose(lost.clients); },
                 [](const Connections::Garbled&) {},  // only shard 0 expels
             },
             connections_.take(std::move(received)));
}

void ShardProcess::obey(const Frame& frame) {
  const auto accept = [](auto result) {
    if (!result) throw RunError("shard 0 says what is not understood: " + result.fault().reason);
    return std::move(result).value();
  };
  switch (frame.header.type) {
    case FrameType::order:
      for (const ShardOrder& order : accept(decode_orders(frame))) {
        shard_.carry_out(
            order, {[this](const Shard::Model& model) { send_model(model); },
                    [this](ShardSection section) { tell(encode_section(run_id_, std::move(section))); }});
      }
      break;
    case FrameType::section:
      shard_.restore(accept(decode_section(frame)));
      break;
    case FrameType::refuse:
      throw ConfigError("refused by shard 0: " + decode_text(frame).value_or("no reason"));
    case FrameType::finish:
      end_ = decode_text(frame).value_or("no reason");
      if (is_failure(frame)) throw RunEnded(*end_);
      break;
    default:
      break;
  }
}

void ShardProcess::admit(const Connections::Applicant& applicant) {
  const Connections::Seat seat = connections_.seat(applicant);
  if (seat == Connections::Seat::none) return;
  connections_.send(applicant.client, encode_text(FrameType::welcome, run_id_, applicant.client, ""));
  if (seat == Connections::Seat::fresh) tell(encode_signal(FrameType::linked, run_id_, applicant.client));
}

void ShardProcess::take_part(const Frame& frame) {
  const FrameHeader& header = frame.header;
  bytes_up_ += frame.wire_bytes();
  const auto part = decode_update(frame);
  const auto serving = part ? shard_.take(part.value()) : std::nullopt;
  tell(encode_part(run_id_, {header.client, header.round, serving.has_value(), bytes_down_, bytes_up_,
                             serving.value_or(0)}));
}

// Hashed once for all who get the same.
void ShardProcess::send_model(const Shard::Model& model) {
  const bool same = model_.header.type == FrameType::model && model_.header.round == model.round &&
                    model_.payload.bytes.data() == model.range.payload.bytes.data();
  if (!same) {
    model_ = encode_model(run_id_, model.round, model.client, model.base, model.range);
    model_.header.shard = static_cast<std::uint8_t>(number_);
  }
  bytes_down_ += model_.wire_bytes();
  if (!connections_.has(model.client)) return;  // shard 0 has been told
  connections_.ask(model.client, 1);
  connections_.send(model.client, readdress(model_, model.client));
}

void ShardProcess::lose(const std::vector<ClientId>& clients) {
  for (const ClientId client : clients) {
    connections_.remove(client);
    tell(encode_signal(FrameType::lost, run_id_, client));
  }
}

void ShardProcess::tell(const Frame& frame) {
  if (const auto sent = transport_.send(0, frame); !sent)
    throw RunError("shard 0 is lost: " + sent.fault().reason);
}

}  // namespace gossamer
