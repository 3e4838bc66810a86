#include "server/copies/holder_process.h"

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "core/logging.h"

namespace gossamer {

HolderProcess::HolderProcess(const Options& options, const Parameters& initial, std::size_t shard,
                             Transport& transport)
    : ShardRole(options, *initial.layout, shard, transport),
      plan_(static_cast<std::size_t>(options.integer("server.shards"))),
      // A snapshot's pieces must fit a frame: every connection accepts a whole model, and at least 64 KiB.
      piece_bytes_(std::max<std::size_t>(initial.values.size() * sizeof(float), 1U << 16U)) {
  const ShardPlan ranges(*initial.layout, options.integer("server.shards"));
  const HeldRange::Callbacks answers{[this](const Frame& model, bool again) { send_model(model, again); },
                                     [this](const PartReceipt& notice) { send_notice(notice); }};
  for (const std::size_t range : plan_.ranges_of(shard))
    ranges_.emplace_back(options, range, ranges.part(initial, range), answers);
}

void HolderProcess::registered(const std::string& address) {
  tell(encode_copy_message(run_id_, CopyRegistration{address, position_}));
}

void HolderProcess::first_shard_lost(const std::string& reason) {
  log_warning("shard 0 is lost (" + reason + "); waiting for it for up to client.server_timeout_s");
}

void HolderProcess::obey(const Frame& frame) {
  const FrameType type = frame.header.type;
  if (!is_registered()) return;  // a late frame of a lost connection
  if (type == FrameType::copies) return run_command(understood(decode_copy_message_as<CopyCommand>(frame)));
  // A shard 0 without replicas may send these frames before it refuses the registration.
  if (type == FrameType::order || (type == FrameType::section && frame.header.shard == 0))
    throw ConfigError("server.replicas = 1: shard 0 has server.replicas = 0; start both with the same");
  if (type != FrameType::section && type != FrameType::state) return;
  if (!is_loading_) throw RunError("shard 0 sends a range that is here already");
  HeldRange& range = range_at(frame.header.shard);
  if (type == FrameType::state) return range.append_snapshot_piece(frame.payload.bytes);
  range.restore(understood(decode_section(frame)));
}

void HolderProcess::run_command(const CopyCommand& command) {
  using Kind = CopyCommand::Kind;
  if (command.kind == Kind::reset) {
    for (HeldRange& range : ranges_) range.reset();
    position_ = holders_ = 0;
    is_loading_ = true;
    return;
  }
  if (command.kind == Kind::start && std::exchange(is_loading_, false)) {
    for (HeldRange& range : ranges_) range.start();
    position_ = command.position;
  }
  if (position_ == 0 || position_ != command.position)
    throw RunError("shard 0 has gone on with orders that this shard has not had");
  set_holders(command.holders);
  if (command.kind == Kind::carry_out) {
    for (const ShardOrder& order : command.orders) {
      for (HeldRange& range : ranges_) range.apply_order(order, position_);
      ++position_;
    }
    return;
  }
  if (command.kind == Kind::show) answer_show_orders(command.orders);
  if (command.kind == Kind::snapshot) send_snapshot(range_at(command.range));
  tell(encode_copy_message(run_id_, CopyDone{}));
}

// Takes the new holders. Resends the models of ranges that it takes over: the lost holder may not have.
void HolderProcess::set_holders(ShardSet holders) {
  const ShardSet before = std::exchange(holders_, holders);
  for (HeldRange& range : ranges_) {
    if (serves_range(range.range_index()) && plan_.serving_holder_of(range.range_index(), before) != number_)
      range.resend_model_to_all();
  }
}

void HolderProcess::answer_show_orders(const std::vector<ShardOrder>& orders) {
  for (HeldRange& range : ranges_) {
    if (!serves_range(range.range_index())) continue;
    const auto answer = [&](ShardSection section) {
      tell(tagged_with_range(encode_section(run_id_, std::move(section)), range.range_index()));
    };
    for (const ShardOrder& order : orders) range.answer_show_order(order, answer);
  }
}

void HolderProcess::send_snapshot(HeldRange& range) {
  const SharedBytes all = SharedBytes::of(range.snapshot());
  for (std::size_t at = 0; at < all.size(); at += piece_bytes_) {
    const SharedBytes piece{all.owner, all.bytes.subspan(at, std::min(piece_bytes_, all.size() - at))};
    tell(tagged_with_range(make_frame({.type = FrameType::state, .run_id = run_id_}, piece),
                           range.range_index()));
  }
}

// Serves a reconnected client again: it may have missed a model, and it resends its last parts.
void HolderProcess::link(ClientId client) {
  for (HeldRange& range : ranges_) {
    connections_.ask(client, 1);
    if (serves_range(range.range_index())) range.resend_model(client);
  }
}

void HolderProcess::take_part(const Frame& frame) {
  HeldRange* const range = find(range_of_part(frame.header));
  if (range == nullptr)
    return connections_.drop_frame("dropped a part of a range that this shard does not hold");
  (serves_range(range->range_index()) ? traffic_.up : traffic_.copies) += frame.wire_bytes();
  range->add_update_part(frame);
}

void HolderProcess::send_model(const Frame& model, bool is_repeated) {
  const ClientId client = model.header.client;
  if (!is_repeated) connections_.ask(client, 1);
  if (!serves_range(model.header.shard)) return;
  if (!is_repeated) traffic_.down += model.wire_bytes();
  connections_.send(client, model);
}

// Drops the notice while unregistered: shard 0 then has the clients served again, or copies the ranges anew.
void HolderProcess::send_notice(PartReceipt notice) {
  if (!is_registered()) return;
  notice.traffic = std::exchange(traffic_, {});
  tell(encode_copy_message(run_id_, notice));
}

HeldRange* HolderProcess::find(std::size_t range) {
  const auto found = std::ranges::find(ranges_, range, &HeldRange::range_index);
  return found == ranges_.end() ? nullptr : &*found;
}

HeldRange& HolderProcess::range_at(std::size_t range) {
  HeldRange* const found = find(range);
  if (found == nullptr) throw RunError("shard 0 names a range that this shard does not hold");
  return *found;
}

}  // namespace gossamer
