#include "server/shards/remote_shards.h"

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "server/driver/intervals.h"

namespace gossamer {
namespace {

constexpr std::size_t kMostMoments = 16;  // sections that one order may be answered by, and no others

}  // namespace

ClientId id_of_shard(const Options& options, std::size_t shard) {
  return options.integer("data.clients") + static_cast<ClientId>(shard);
}

std::shared_ptr<RemoteShards> make_remote_shards(const Options& options,
                                                 const std::shared_ptr<const Parameters>& initial,
                                                 Transport& transport,
                                                 std::optional<std::chrono::duration<double>> farewell) {
  if (options.integer("server.shards") == 1) return nullptr;
  return std::make_shared<RemoteShards>(options, *initial->layout, transport, farewell);
}

RemoteShards::RemoteShards(const Options& options, const ParameterLayout& layout, Transport& transport,
                           std::optional<std::chrono::duration<double>> farewell)
    : transport_(transport),
      run_id_(options.digest()),
      registry_(options, layout, transport, false, farewell),
      shards_(static_cast<std::size_t>(options.integer("server.shards") - 1)) {}

ShardRegistry::News RemoteShards::hear(const Result<Message>& received) {
  ShardRegistry::News news = registry_.take(received);
  if (const auto* const loss = std::get_if<ShardRegistry::Lost>(&news))
    throw RunError(lost(loss->shard, loss->reason));
  if (const auto shard = received ? shard_at(received.value().from) : std::nullopt) {
    for (const Frame& frame : std::exchange(shards_[*shard - 1].waiting, {})) post(*shard, frame);
  }
  return news;
}

void RemoteShards::post(std::size_t shard, const Frame& frame) {
  if (rank_of(shard) < 0) return shards_[shard - 1].waiting.push_back(frame);
  if (const auto sent = transport_.send(rank_of(shard), frame); !sent)
    throw RunError(lost(shard, sent.fault().reason));
}

void RemoteShards::tell(const std::vector<ShardOrder>& orders) {
  for (const auto some : per_frame(orders)) {
    const Frame frame = encode_orders(run_id_, some);
    for (std::size_t s = 1; s <= shards_.size(); ++s) post(s, frame);
  }
}

void RemoteShards::serve(SendModel& send) {
  auto orders = orders_of(send);
  for (ShardOrder& order : orders) order.value = ++servings_[order.client];
  tell(orders);
}

bool RemoteShards::is_current(const PartNotice& notice) const {
  const auto last = servings_.find(notice.client);
  return !notice.well || (last != servings_.end() && last->second == notice.serving);
}

std::vector<std::vector<ShardSection>> RemoteShards::show(std::vector<ShardOrder> orders) {
  for (std::size_t s = 1; s <= shards_.size(); ++s) {
    if (rank_of(s) < 0) throw RunError("shard " + std::to_string(s) + " has not come yet");
  }
  orders.push_back({ShardOrder::Kind::show_end});
  tell(orders);
  std::vector<std::vector<ShardSection>> shown(shards_.size());
  for (std::size_t open = shards_.size(); open > 0;) {
    auto message = transport_.receive(Transport::Clock::now() + kDriverPoll);
    if (!message && message.fault().kind == FaultKind::timeout) continue;
    const auto shard = shard_at(message ? message.value().from : message.fault().peer);
    // hear() throws if the shard is lost. Whatever else it says is for the driver.
    if (shard && (!message || message.value().frame.header.type == FrameType::leave)) hear(message);
    if (!shard || !message || message.value().frame.header.type != FrameType::section) {
      set_aside_.push_back(std::move(message));
      continue;
    }
    auto section = decode_section(message.value().frame);
    auto& sections = shown[*shard - 1];
    if (!section || sections.size() > 2 * orders.size() + kMostMoments)
      throw RunError(lost(*shard, section ? "it shows more than it was asked for" : section.fault().reason));
    if (section.value().kind == ShardSection::Kind::end) {
      --open;
    } else {
      sections.push_back(std::move(section).value());
    }
  }
  return shown;
}

void RemoteShards::restore(std::size_t shard, std::vector<ShardSection> sections) {
  sections.push_back({});
  for (ShardSection& section : sections) post(shard, encode_section(run_id_, std::move(section)));
}

Result<Message> RemoteShards::receive(Transport::Clock::time_point deadline) {
  if (set_aside_.empty()) return transport_.receive(deadline);
  auto first = std::move(set_aside_.front());
  set_aside_.pop_front();
  return first;
}

RemoteShards::Moved RemoteShards::count(std::size_t shard, const PartNotice& notice) {
  Place& place = shards_[shard - 1];
  const std::uint64_t down = std::max(notice.bytes_down, place.bytes_down);
  const std::uint64_t up = std::max(notice.bytes_up, place.bytes_up);
  return {down - std::exchange(place.bytes_down, down), up - std::exchange(place.bytes_up, up)};
}

std::string RemoteShards::lost(std::size_t shard, const std::string& reason) {
  registry_.vacate(shard, reason);
  const std::string address = addresses()[shard];
  return "shard " + std::to_string(shard) + (address.empty() ? "" : " at " + address) + " is lost (" +
         reason + "), and its part of the model with it";
}

}  // namespace gossamer
