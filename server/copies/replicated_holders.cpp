// ReplicatedShards: the start, and shards that are lost or rejoin.
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "server/copies/replicated_shards.h"
#include "server/driver/intervals.h"

namespace gossamer {
namespace {

std::vector<std::size_t> members_of(ShardSet shards) {
  std::vector<std::size_t> members;
  for (std::size_t shard = 0; shards != 0; ++shard, shards >>= 1U) {
    if ((shards & 1U) != 0) members.push_back(shard);
  }
  return members;
}

std::string name_of_shard(std::size_t shard) { return "shard " + std::to_string(shard); }

std::string names_of_shards(ShardSet shards) {
  std::vector<std::string> names;
  for (const std::size_t shard : members_of(shards)) names.push_back(name_of_shard(shard));
  return joined(names);
}

}  // namespace

std::string ReplicatedShards::run(Journal& journal, RunKeeper& keeper,
                                  const std::function<bool()>& stop_requested,
                                  const std::function<std::string()>& drive) {
  keeper_ = &keeper;
  try {
    std::string reason = wait_for_shards(journal, stop_requested) ? drive() : "signal";
    registry_.ended(Finish{true, reason});
    if (reason == "signal" && !ends_at_signal_) registry_.ended(std::nullopt);
    return reason;
  } catch (const Error& error) {
    registry_.ended(Finish{false, error.what()});
    throw;
  }
}

// Waits for the shards and brings them up to date. Returns false if a stop is requested.
bool ReplicatedShards::wait_for_shards(Journal& journal, const std::function<bool()>& stop_requested) {
  const std::optional<OrderLog::PastOrders> past = log_.open(journal);
  const ShardSet wanted = past ? past->holders & plan_.all() : plan_.all();
  const auto usable = [&] { return past ? up_to_date_shards(*past) : registry_.present(); };
  const auto latecomers = std::chrono::ceil<Clock::duration>(waits_.latecomers);
  auto remind_at = Clock::now() + latecomers, go_on_at = Clock::time_point::max();
  while ((wanted & ~registry_.present()) != 0 || plan_.first_range_without_holder(registry_.present())) {
    if (stop_requested()) return false;
    const auto now = Clock::now();
    const bool suffices = resumes_ && !plan_.first_range_without_holder(usable());
    go_on_at = suffices ? std::min(go_on_at, now + latecomers) : Clock::time_point::max();
    if (now >= go_on_at) break;
    if (now >= remind_at) {
      log_info("waiting for " + names_of_shards(plan_.all() & ~registry_.present()));
      remind_at = Clock::time_point::max();
    }
    const std::size_t before = deferred_.size();
    listen(now + kDriverPoll);
    // Refuse a misconfigured shard here: the driver would, but only starts once that shard has joined.
    if (deferred_.size() > before && deferred_.back() &&
        registry_.refuse_if_config_differs(deferred_.back().value()))
      deferred_.pop_back();
    // Bound the queue. Dropping it is safe: nobody is admitted yet, and clients repeat their hellos.
    constexpr std::size_t kMostEarlyHellos = 4096;
    if (deferred_.size() > kMostEarlyHellos) deferred_.clear();
  }
  if (past && !plan_.first_range_without_holder(usable())) {
    continue_after(*past);
  } else {
    if (past) log_info("the shards have not kept their ranges; going back to the last checkpoint");
    begin_at_checkpoint();
  }
  checkpoint_.clear();
  if (const ShardSet absent = plan_.all() & ~registry_.present(); absent != 0)
    log_warning("going on without " + names_of_shards(absent) + ", whose ranges have no copy meanwhile");
  return true;
}

// Returns the shards that can continue from the journal. One that was given up may lack parts, so it cannot.
ShardSet ReplicatedShards::up_to_date_shards(const OrderLog::PastOrders& past) const {
  ShardSet shards = 0;
  for (const std::size_t shard : members_of(past.holders & registry_.present())) {
    const std::uint64_t position = registry_.log_position_of(shard);
    if (position != 0 && position >= past.first && position <= past.end()) shards |= set_of_one_shard(shard);
  }
  return shards;
}

void ReplicatedShards::continue_after(const OrderLog::PastOrders& past) {
  holders_ = up_to_date_shards(past);
  log_.continue_after(past);
  position_ = past.end();
  for (const std::size_t shard : members_of(holders_)) {
    const std::uint64_t position = registry_.log_position_of(shard);
    send_orders_from(set_of_one_shard(shard), position,
                     std::span(past.orders).subspan(position - past.first));
  }
}

void ReplicatedShards::begin_at_checkpoint() {
  holders_ = registry_.present();
  position_ = log_.restart_at_checkpoint();
  send_command(holders_, {CopyCommand::Kind::reset});
  for (const std::size_t shard : members_of(holders_)) {
    for (const std::size_t range : plan_.ranges_of(shard)) {
      for (const Frame& section : checkpoint_[range]) registry_.send(shard, section);
    }
  }
  send_and_await(holders_, {CopyCommand::Kind::start, position_, holders_});
}

void ReplicatedShards::handle_lost_shard(const ShardRegistry::Lost& lost) {
  const ShardSet rest = holders_ & ~set_of_one_shard(lost.shard);
  awaited_ &= ~set_of_one_shard(lost.shard);
  gate_.forget_shard(lost.shard);
  if (rest == holders_ || is_broken_) return;
  losses_[lost.shard] = lost.reason;
  if (const auto range = plan_.first_range_without_holder(rest)) {
    is_broken_ = true;
    std::vector<std::string> names;
    for (const std::size_t shard : plan_.holders_of(*range))
      names.push_back(name_of_shard(shard) + " (" + (losses_.contains(shard) ? losses_[shard] : "absent") +
                      ")");
    throw RunError("both replicas of range " + std::to_string(*range) + " of the model are lost: " +
                   joined(names) + "; start all processes again, shard 0 with run.resume");
  }
  log_warning(name_of_shard(lost.shard) + " is lost (" + lost.reason +
              "); the run goes on with the replicas of its ranges, until it is started again");
  holders_ = rest;
  announced_ = 0;  // announce even if the shard is back at once: its address may differ
}

void ReplicatedShards::admit_newcomers() {
  for (const std::size_t shard : members_of(shards_not_yet_holding())) {
    if ((shards_not_yet_holding() & set_of_one_shard(shard)) != 0) copy_ranges_to(shard);
  }
}

// Copies ranges to a new shard while the run pauses. Pieces pass through here: shards have no other links.
void ReplicatedShards::copy_ranges_to(std::size_t shard) {
  const Rank rank = registry_.rank_of(shard);
  const auto is_here = [&] { return registry_.rank_of(shard) == rank; };
  const auto pass_on = [&](const Frame& piece) {
    if (piece.header.type == FrameType::state && is_here()) registry_.send(shard, piece);
  };
  send_command(set_of_one_shard(shard), {CopyCommand::Kind::reset});
  for (const std::size_t range : plan_.ranges_of(shard)) {
    const std::size_t source = *plan_.serving_holder_of(range, holders_);
    send_and_await(set_of_one_shard(source), {CopyCommand::Kind::snapshot, position_, holders_, range},
                   pass_on);
  }
  if (!is_here()) return;
  send_and_await(set_of_one_shard(shard),
                 {CopyCommand::Kind::start, position_, holders_ | set_of_one_shard(shard)});
  if (!is_here()) return;
  holders_ |= set_of_one_shard(shard);
  log_.write(holders_);
  log_info(name_of_shard(shard) + " has taken up its ranges");
}

}  // namespace gossamer
