#include "server/shards/shard_registry.h"

#include <algorithm>
#include <utility>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/logging.h"
#include "server/admission.h"
#include "server/driver/intervals.h"
#include "server/shards/remote_shards.h"
#include "server/shards/shard_role.h"

namespace gossamer {

ShardRegistry::ShardRegistry(const Options& options, const ParameterLayout& layout, Transport& transport,
                             bool has_copies, std::optional<std::chrono::duration<double>> farewell)
    : options_(options),
      layout_(layout),
      transport_(transport),
      has_copies_(has_copies),
      farewell_(farewell),
      run_id_(options.digest()),
      first_id_(id_of_shard(options, 0)),
      claims_(transport),
      entries_(static_cast<std::size_t>(options.integer("server.shards"))) {}

ShardRegistry::~ShardRegistry() {
  try {
    if (end_) send_finish(*end_);
  } catch (const std::exception& error) {
    log_warning(std::string("the shards may not know that the run is over: ") + error.what());
  }
}

ShardRegistry::News ShardRegistry::take(const Result<Message>& received) {
  if (!received) {
    const auto shard = shard_at(received.fault().peer);
    const bool is_gone = received.fault().kind == FaultKind::disconnected;
    if (!shard || !(is_gone || has_copies_)) return NotFromShard{};
    // After a dropped frame the shard's state is unknown, so disconnect it.
    if (!is_gone) transport_.disconnect(received.fault().peer);
    return vacate(*shard, received.fault().reason);
  }
  const Frame& frame = received.value().frame;
  const FrameType type = frame.header.type;
  if (type == FrameType::hello && is_id(frame.header.client))
    return admit(static_cast<std::size_t>(frame.header.client - first_id_), received.value());
  const auto shard = shard_at(received.value().from);
  if (!shard) return NotFromShard{};
  if (type == FrameType::leave) return vacate(*shard, decode_text(frame).value_or("no reason given"));
  if (type == FrameType::address)
    return handle_registration(*shard, {decode_text(frame).value_or("")}, false);
  if (const auto registration = decode_copy_message_as<CopyRegistration>(frame))
    return handle_registration(*shard, registration.value(), true);
  return ShardFrame{*shard, frame};
}

std::optional<std::string> ShardRegistry::reason_to_refuse(const Frame& hello) const {
  const auto content = decode_hello(hello);
  return content ? refusal_of(content.value(), options_, layout_) : content.fault().reason;
}

bool ShardRegistry::refuse_if_config_differs(const Message& message) {
  if (message.frame.header.type != FrameType::hello) return false;
  const auto reason = reason_to_refuse(message.frame);
  if (reason)
    refuse("a shard or client", message.from,
           *reason + " (the server has data.clients = " + options_.raw("data.clients") + ")");
  return reason.has_value();
}

ShardRegistry::News ShardRegistry::admit(std::size_t shard, const Message& hello) {
  const auto reason = reason_to_refuse(hello.frame);
  if (reason || is_closed_) {
    refuse("shard " + std::to_string(shard), hello.from, reason.value_or("the run has lost a shard"));
    return {};
  }
  News news;
  if (const Claims::Holder holder = entries_[shard].holder; holder.rank >= 0 && holder.rank != hello.from) {
    const Claims::Answer answer = has_copies_ ? claims_.judge(holder, hello) : Claims::Answer::is_refused;
    if (answer == Claims::Answer::is_refused)
      refuse("shard " + std::to_string(shard), hello.from,
             "server.id = " + std::to_string(shard) + " is taken by another shard");
    if (answer != Claims::Answer::takes_over) return {};
    transport_.disconnect(holder.rank);
    news = vacate(shard, "its connection broke");
  }
  entries_[shard].holder = {hello.from, hello.frame.header.sequence};
  send(shard, encode_text(FrameType::welcome, run_id_, hello.frame.header.client, ""));
  return news;
}

ShardRegistry::News ShardRegistry::handle_registration(std::size_t shard,
                                                       const CopyRegistration& registration,
                                                       bool has_copies) {
  // Without replicas an empty address is valid, since a shard under mpirun has none.
  const bool is_address = fits_roster(registration.address) && !(has_copies && registration.address.empty());
  if (is_address && has_copies == has_copies_) {
    meet(shard, registration.address, registration.position);
    return Joined{};
  }
  const char* const reason = is_address
                                 ? "it has another server.replicas than shard 0; start both with the same"
                                 : "its address is invalid";
  refuse("shard " + std::to_string(shard), rank_of(shard), reason);
  // Without replicas the shard's loss ends the run, so keep it until it has heard the refusal.
  return has_copies_ ? vacate(shard, reason) : News{};
}

void ShardRegistry::meet(std::size_t shard, const std::string& address, std::uint64_t position) {
  entries_[shard].address = address;
  entries_[shard].position = position;
  present_ |= set_of_one_shard(shard);
  log_info("shard " + std::to_string(shard) + " has joined");
}

void ShardRegistry::refuse(const std::string& whom, Rank rank, const std::string& reason) {
  log_warning("refused " + whom + ": " + reason);
  static_cast<void>(transport_.send(rank, encode_text(FrameType::refuse, run_id_, 0, reason)));
}

ShardRegistry::Lost ShardRegistry::vacate(std::size_t shard, std::string reason) {
  entries_[shard].holder.rank = -1;
  is_closed_ = !has_copies_;
  present_ &= ~set_of_one_shard(shard);
  return {shard, std::move(reason)};
}

void ShardRegistry::send(std::size_t shard, const Frame& frame) {
  const Rank rank = rank_of(shard);
  if (rank >= 0 && !send_patiently(transport_, rank, frame)) transport_.disconnect(rank);
}

std::optional<std::size_t> ShardRegistry::shard_at(Rank rank) const {
  for (std::size_t shard = 1; rank >= 0 && shard < entries_.size(); ++shard) {
    if (rank_of(shard) == rank) return shard;
  }
  return std::nullopt;
}

std::vector<std::string> ShardRegistry::addresses(ShardSet shards) const {
  std::vector<std::string> all(entries_.size());
  for (std::size_t shard = 1; shard < all.size(); ++shard) {
    if ((shards & set_of_one_shard(shard)) != 0) all[shard] = entries_[shard].address;
  }
  return all;
}

// Tells the shards the end, and reads on until they have gone, as send_off() does with the clients.
void ShardRegistry::send_finish(const Finish& end) {
  using Clock = Transport::Clock;
  const Frame finish = encode_finish(run_id_, 0, end.reason, end.success);
  for (std::size_t shard = 1; shard < entries_.size(); ++shard) send(shard, finish);
  if (!farewell_) {
    static_cast<void>(transport_.flush(Clock::now() + kDriverFlush));
    return;
  }
  const auto deadline = Clock::now() + std::chrono::ceil<Clock::duration>(*farewell_);
  while (std::ranges::any_of(entries_, [](const Entry& entry) { return entry.holder.rank >= 0; })) {
    const auto received = transport_.receive(deadline);
    if (received) continue;
    if (received.fault().kind == FaultKind::timeout) return;
    static_cast<void>(take(received));
  }
}

}  // namespace gossamer
