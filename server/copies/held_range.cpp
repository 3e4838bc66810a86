#include "server/copies/held_range.h"

#include <string>
#include <utility>
#include <vector>

#include "comms/codec.h"
#include "core/byte_source.h"
#include "core/checkpoint.h"
#include "core/error.h"

namespace gossamer {
namespace {

// A client's pending work in a snapshot. The payload of its part, if any, is a separate section.
struct SavedPendingWork {
  ClientId client;
  Round round;
  std::uint64_t serving;
  Round round_of_part;
  std::uint64_t elements;
};

std::string part_section_name(ClientId client) { return "part " + std::to_string(client); }

bool is_show_order(ShardOrder::Kind kind) {
  return kind >= ShardOrder::Kind::show_model && kind <= ShardOrder::Kind::show_end;
}

}  // namespace

HeldRange::HeldRange(const Options& options, std::size_t range, std::shared_ptr<const Parameters> initial,
                     Callbacks answers)
    : options_(options),
      run_id_(options.digest()),
      range_(range),
      initial_(std::move(initial)),
      answers_(std::move(answers)) {}

// Keeps the received parts: clients do not resend them, and the other holder may not have them yet.
void HeldRange::reset() {
  for (auto& [client, work] : std::exchange(work_, {})) {
    if (work.part) waiting_.try_emplace(client, std::move(*work.part));
  }
  shard_.emplace(options_, initial_);
  snapshot_ = {};
}

void HeldRange::restore(ShardSection section) { shard_->restore(std::move(section)); }

void HeldRange::start() {
  if (!snapshot_.empty()) load();
  for (const auto& entry : work_) match_part_to_work(entry.first);
}

void HeldRange::apply_order(const ShardOrder& order, std::uint64_t number) {
  using Kind = ShardOrder::Kind;
  if (is_show_order(order.kind)) throw RunError("shard: a question among the numbered orders");
  if (order.kind == Kind::serve || order.kind == Kind::serve_again || order.kind == Kind::serve_difference) {
    work_[order.client] = {order.round, number};
    serve_model(order, false);
    return match_part_to_work(order.client);
  }
  shard_->carry_out(order, {});
  if (order.kind == Kind::begin) work_.clear();
  if (order.kind == Kind::add || order.kind == Kind::add_stale || order.kind == Kind::forget)
    work_.erase(order.client);
}

void HeldRange::answer_show_order(const ShardOrder& order, const std::function<void(ShardSection)>& answer) {
  if (!is_show_order(order.kind)) throw RunError("shard: an order without a number");
  shard_->carry_out(order, {{}, answer});
}

void HeldRange::serve_model(const ShardOrder& order, bool is_repeated) {
  shard_->carry_out(order,
                    {[&](const Shard::Model& model) { encode_range(run_id_, range_, model, model_); }, {}});
  answers_.serve(with_serve_order(model_, work_.at(order.client).serving), is_repeated);
}

void HeldRange::resend_model(ClientId client) {
  const auto work = work_.find(client);
  if (work != work_.end() && !work->second.part)
    serve_model({ShardOrder::Kind::serve_again, client, work->second.round}, true);
}

void HeldRange::resend_model_to_all() {
  for (const auto& entry : work_) resend_model(entry.first);
}

void HeldRange::add_update_part(const Frame& part) {
  waiting_[part.header.client] = part;
  match_part_to_work(part.header.client);
}

void HeldRange::match_part_to_work(ClientId client) {
  const auto work = work_.find(client);
  const auto found = waiting_.find(client);
  if (work == work_.end() || found == waiting_.end()) return;
  const std::uint64_t serving = work->second.serving;
  if (serve_order_of_part(found->second.header) != serving) return;
  Frame part = std::move(waiting_.extract(found).mapped());
  if (work->second.part) return;
  const auto update = decode_update(part);
  const bool well = update && shard_->take(update.value());
  const std::uint64_t checksum = part.header.payload_checksum;
  work->second.part = std::move(part);
  answers_.notify({client, range_, serving, checksum, well});
}

ByteBuffer HeldRange::snapshot() {
  CheckpointWriter writer;
  shard_->save(writer);
  std::vector<SavedPendingWork> servings;
  servings.reserve(work_.size());
  for (const auto& [client, work] : work_) {
    const FrameHeader part = work.part ? work.part->header : FrameHeader{};
    servings.push_back({client, work.round, work.serving, part.round, part.elements});
    if (!work.part) continue;
    const SharedBytes& payload = work.part->payload;
    writer.add_stream(part_section_name(client), payload.size(),
                      [payload](const auto& sink) { for_each_piece(payload, sink); });
  }
  writer.add_array<SavedPendingWork>("servings", servings);
  return writer.encode();
}

void HeldRange::load() {
  try {
    const CheckpointReader reader(std::exchange(snapshot_, {}),
                                  "the copy of range " + std::to_string(range_));
    shard_->load(reader);
    for (const SavedPendingWork& saved : reader.array<SavedPendingWork>("servings")) {
      work_[saved.client] = {saved.round, saved.serving};
      if (!reader.has(part_section_name(saved.client))) continue;
      const auto bytes = reader.section(part_section_name(saved.client));
      const FrameHeader header{.type = FrameType::update,
                               .round = saved.round_of_part,
                               .client = saved.client,
                               .elements = saved.elements};
      waiting_[saved.client] = as_update_part(
          make_frame(header, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))), range_, saved.serving);
    }
  } catch (const FileError& error) {
    throw RunError(error.what());  // a snapshot is not one of the user's files
  }
}

}  // namespace gossamer
