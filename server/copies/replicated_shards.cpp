// ReplicatedShards: orders, updates and answers. Shards that come and go are in replicated_holders.cpp.
#include "server/copies/replicated_shards.h"

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "server/driver/intervals.h"

namespace gossamer {
namespace {

// Each send waits for the disk, so orders that no client waits for are batched.
constexpr std::size_t kOrdersPerSync = 16;
constexpr std::size_t kSectionsOfState = 16;  // the most sections in an answer to show_state

}  // namespace

ReplicatedShards::ReplicatedShards(const Options& options, const ParameterLayout& layout,
                                   Transport& transport, Waits waits)
    : ForwardingTransport(transport),
      run_id_(options.digest()),
      is_lockstep_(sync_policies().make(options)->lockstep()),
      resumes_(options.flag("run.resume")),
      ends_at_signal_(options.flag("server.end_clients")),
      waits_(waits),
      plan_(static_cast<std::size_t>(options.integer("server.shards"))),
      registry_(options, layout, transport, true, waits.farewell),
      gate_(plan_) {}

void ReplicatedShards::tell(const std::vector<ShardOrder>& orders) {
  using Kind = ShardOrder::Kind;
  for (const ShardOrder& order : orders) {
    gate_.track_order(order, log_.add(order));
    const bool adds = order.kind == Kind::add || order.kind == Kind::add_stale;
    const bool commits = order.kind == Kind::commit || order.kind == Kind::commit_over;
    is_urgent_ = is_urgent_ || !adds;
    // Copy ranges to a new shard only while no partial sum or (in lockstep) broadcast exists: snapshots omit
    // both.
    can_copy_ = is_lockstep_ ? order.kind == Kind::begin : commits || (can_copy_ && !adds);
  }
}

void ReplicatedShards::restore(std::size_t range, std::vector<ShardSection> sections) {
  sections.emplace_back();
  for (ShardSection& section : sections)
    checkpoint_[range].push_back(tagged_with_range(encode_section(run_id_, std::move(section)), range));
}

// Waits for all holders to answer, so that none is behind a checkpoint.
std::vector<std::vector<ShardSection>> ReplicatedShards::show(std::vector<ShardOrder> orders) {
  send_orders();
  for (;;) {
    std::vector<std::vector<ShardSection>> shown(plan_.shards() - 1);
    const auto keep = [&](const Frame& frame) {
      auto section = decode_section(frame);
      const auto index = std::size_t{frame.header.shard} - 1;
      if (!section || index >= shown.size() || shown[index].size() > 2 * orders.size() + kSectionsOfState) {
        is_broken_ = true;
        throw RunError("a shard shows something that it was not asked for");
      }
      shown[index].push_back(std::move(section).value());
    };
    const ShardSet asked = holders_;
    for (const auto some : per_frame(orders))
      send_and_await(holders_, {CopyCommand::Kind::show, position_, holders_, 0, {some.begin(), some.end()}},
                     keep);
    if (holders_ == asked) return shown;
  }
}

Result<Message> ReplicatedShards::receive(Clock::time_point deadline) {
  for (;;) {
    const bool is_due = is_urgent_ || log_.unsent().size() >= kOrdersPerSync || announced_ != holders_ ||
                        (can_copy_ && shards_not_yet_holding() != 0);
    if (is_due && !is_broken()) {
      send_orders();
    } else if (auto message = is_broken() ? std::nullopt : gate_.next_released_message(holders_)) {
      return std::move(*message);
    } else if (!deferred_.empty()) {
      Result<Message> first = std::move(deferred_.front());
      deferred_.pop_front();
      if (!is_held_back(first)) return first;
    } else if (!listen(deadline)) {
      return Fault{FaultKind::timeout, "nothing arrived"};
    }
  }
}

// Returns whether the gate holds the message. Frames with another client's id pass, for the driver to drop.
bool ReplicatedShards::is_held_back(const Result<Message>& received) {
  if (!received) {
    if (received.fault().kind != FaultKind::disconnected) return false;
    std::erase_if(clients_, [&](const auto& client) {
      if (client.second == received.fault().peer) gate_.forget_client(client.first);
      return client.second == received.fault().peer;
    });
    return false;
  }
  const Message& message = received.value();
  const auto client = clients_.find(message.frame.header.client);
  if (client == clients_.end() || client->second != message.from) return false;
  if (message.frame.header.type == FrameType::leave) gate_.forget_client(client->first);
  return gate_.hold_back(message);
}

// Takes in one message. Returns false at the deadline.
bool ReplicatedShards::listen(Clock::time_point deadline, const OnFrame& on_answer) {
  auto received = ForwardingTransport::receive(deadline);
  if (!received && received.fault().kind == FaultKind::timeout) return false;
  const ShardRegistry::News news = registry_.take(received);
  if (std::holds_alternative<ShardRegistry::NotFromShard>(news)) deferred_.push_back(std::move(received));
  if (const auto* const heard = std::get_if<ShardRegistry::ShardFrame>(&news))
    handle_shard_frame(heard->shard, heard->frame, on_answer);
  if (const auto* const lost = std::get_if<ShardRegistry::Lost>(&news)) handle_lost_shard(*lost);
  return true;
}

void ReplicatedShards::handle_shard_frame(std::size_t shard, const Frame& frame, const OnFrame& on_answer) {
  keeper_->count_control(frame.wire_bytes());
  if (const auto notice = decode_copy_message_as<PartReceipt>(frame)) {
    const ShardTraffic& traffic = notice.value().traffic;
    keeper_->count_down(traffic.down);
    keeper_->count_up(traffic.up);
    keeper_->count_control(traffic.copies);
    gate_.record_notice(shard, notice.value());
  } else if (decode_copy_message_as<CopyDone>(frame)) {
    awaited_ &= ~set_of_one_shard(shard);
  } else if (on_answer && (awaited_ & set_of_one_shard(shard)) != 0) {
    on_answer(frame);
  }
}

// Sends the journaled orders; only between events. In lockstep a new shard gets its ranges after `begin`.
void ReplicatedShards::send_orders() {
  const std::vector<ShardOrder> orders = log_.take_unsent(holders_);
  is_urgent_ = false;
  std::span<const ShardOrder> rest = orders;
  const auto begin = std::ranges::find(rest, ShardOrder::Kind::begin, &ShardOrder::kind);
  if (begin != rest.end() && shards_not_yet_holding() != 0) {
    position_ = send_orders_from(holders_, position_, {rest.begin(), begin + 1});
    rest = {begin + 1, rest.end()};
    admit_newcomers();
  }
  position_ = send_orders_from(holders_, position_, rest);
  if (can_copy_) admit_newcomers();
  if (std::exchange(announced_, holders_) == holders_) return;
  log_.write(holders_);  // journal a shard's loss before any update that it lacks
  send_command(holders_, {CopyCommand::Kind::carry_out, position_, holders_});
  for (const auto& [client, rank] : clients_) send_roster(client, rank);
}

// Sends orders, numbered from `position`, to the shards. Returns the position after them.
std::uint64_t ReplicatedShards::send_orders_from(ShardSet shards, std::uint64_t position,
                                                 std::span<const ShardOrder> orders) {
  for (const auto some : per_frame(orders)) {
    send_command(shards, {CopyCommand::Kind::carry_out, position, holders_, 0, {some.begin(), some.end()}});
    position += some.size();
  }
  return position;
}

void ReplicatedShards::send_command(ShardSet shards, const CopyCommand& command) {
  const Frame frame = encode_copy_message(run_id_, command);
  for (std::size_t shard = 1; shard < plan_.shards(); ++shard) {
    if ((shards & set_of_one_shard(shard)) != 0) registry_.send(shard, frame);
  }
}

// Sends a command, and waits until each of the shards is ready or lost.
void ReplicatedShards::send_and_await(ShardSet shards, const CopyCommand& command, const OnFrame& on_answer) {
  send_command(shards, command);
  for (awaited_ = shards; awaited_ != 0;) listen(Clock::now() + kDriverPoll, on_answer);
}

Result<std::monostate> ReplicatedShards::send_frame(Rank to, const Frame& frame) {
  const ClientId client = frame.header.client;
  if (frame.header.type == FrameType::model)
    return forward(to, with_serve_order(frame, gate_.last_serve_order_of(client)));
  auto sent = forward(to, frame);
  if (frame.header.type == FrameType::welcome) {
    if (std::exchange(clients_[client], to) != to) gate_.forget_client(client);
    send_roster(client, to);
  }
  return sent;
}

void ReplicatedShards::send_roster(ClientId client, Rank rank) {
  static_cast<void>(
      forward(rank, encode_copy_message(run_id_, CopyRoster{registry_.addresses(holders_)}, client)));
}

}  // namespace gossamer
