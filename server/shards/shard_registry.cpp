#include "server/shards/shard_registry.h"

#include <algorithm>
#include <utility>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/logging.h"
#include "server/admission.h"
#include "server/remote_shards.h"
#include "server/shards/shard_role.h"

namespace gossamer {

ShardRegistry::ShardRegistry(const Options& options, const ParameterLayout& layout, Transport& transport)
    : options_(options),
      layout_(layout),
      transport_(transport),
      run_id_(options.digest()),
      first_id_(id_of_shard(options, 0)),
      claims_(transport),
      entries_(static_cast<std::size_t>(options.integer("server.shards"))) {}

ShardRegistry::News ShardRegistry::take(const Result<Message>& received) {
  if (!received) {
    const auto shard = shard_at(received.fault().peer);
    if (!shard) return Other{};
    // After a dropped frame nobody knows what the shard has done.
    if (received.fault().kind != FaultKind::disconnected) transport_.disconnect(received.fault().peer);
    return vacate(*shard, received.fault().reason);
  }
  const Message& message = received.value();
  const FrameHeader& header = message.frame.header;
  const ClientId named = header.client - first_id_;
  if (header.type == FrameType::hello && named > 0 && named < std::ssize(entries_))
    return admit(static_cast<std::size_t>(named), message);
  const auto shard = shard_at(message.from);
  if (!shard) return Other{};
  if (header.type == FrameType::address) return meet(*shard, message.frame);
  if (header.type == FrameType::leave)
    return vacate(*shard, decode_text(message.frame).value_or("no reason given"));
  return Heard{*shard, message.frame};
}

ShardRegistry::News ShardRegistry::admit(std::size_t shard, const Message& hello) {
  const auto content = decode_hello(hello.frame);
  const auto reason = content ? refusal_of(content.value(), options_, layout_) : content.fault().reason;
  if (reason) {
    refuse(shard, hello.from, *reason);
    return {};
  }
  News news;
  if (const Claims::Holder holder = entries_[shard].holder; holder.rank >= 0 && holder.rank != hello.from) {
    const Claims::Answer answer = claims_.judge(holder, hello);
    if (answer == Claims::Answer::is_refused)
      refuse(shard, hello.from, "server.id = " + std::to_string(shard) + " is taken by another shard");
    if (answer != Claims::Answer::takes_over) return {};
    transport_.disconnect(holder.rank);
    news = vacate(shard, "its connection broke");
  }
  entries_[shard].holder = {hello.from, hello.frame.header.sequence};
  send(shard, with_copies(encode_text(FrameType::welcome, run_id_, hello.frame.header.client, "")));
  return news;
}

ShardRegistry::News ShardRegistry::meet(std::size_t shard, const Frame& address) {
  const std::string text = decode_text(address).value_or("");
  const bool is_address = !text.empty() && text.size() <= kMaxAddressBytes;
  if (!has_copies(address.header) || !is_address) {
    const char* const reason = is_address
                                   ? "it has server.replicas = 0, and shard 0 has 1; start both with the same"
                                   : "its address is invalid";
    refuse(shard, rank_of(shard), reason);
    return vacate(shard, reason);
  }
  entries_[shard].address = text;
  entries_[shard].position = address.header.sequence;
  present_ |= only_shard(shard);
  log_info("shard " + std::to_string(shard) + " has joined");
  return {};
}

void ShardRegistry::refuse(std::size_t shard, Rank rank, const std::string& reason) {
  log_warning("refused shard " + std::to_string(shard) + ": " + reason);
  static_cast<void>(transport_.send(rank, encode_text(FrameType::refuse, run_id_, 0, reason)));
}

ShardRegistry::Lost ShardRegistry::vacate(std::size_t shard, std::string reason) {
  entries_[shard] = {};
  present_ &= ~only_shard(shard);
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

void ShardRegistry::say_goodbye(const Finish& end, std::chrono::duration<double> patience) {
  using Clock = Transport::Clock;
  const Frame finish = encode_finish(run_id_, 0, end.reason, end.success);
  for (std::size_t shard = 1; shard < entries_.size(); ++shard) send(shard, finish);
  const auto deadline = Clock::now() + std::chrono::ceil<Clock::duration>(patience);
  while (std::ranges::any_of(entries_, [](const Entry& entry) { return entry.holder.rank >= 0; })) {
    const auto received = transport_.receive(deadline);
    if (received) continue;
    if (received.fault().kind == FaultKind::timeout) return;
    static_cast<void>(take(received));
  }
}

}  // namespace gossamer
