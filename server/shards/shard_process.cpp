#include "server/shards/shard_process.h"

#include <utility>

#include "comms/codec.h"
#include "core/error.h"

namespace gossamer {

ShardProcess::ShardProcess(const Options& options, const Parameters& initial, std::size_t shard,
                           Transport& transport)
    : ShardRole(options, *initial.layout, shard, transport),
      shard_(options, ShardPlan(*initial.layout, options.integer("server.shards")).part(initial, shard)) {}

void ShardProcess::registered(const std::string& address) {
  tell(encode_text(FrameType::address, run_id_, id_, address));
}

// Orders may have been lost with the connection.
void ShardProcess::first_shard_lost(const std::string& reason) {
  throw RunError("shard 0 is lost: " + reason);
}

void ShardProcess::obey(const Frame& frame) {
  if (frame.header.type == FrameType::section) return shard_.restore(understood(decode_section(frame)));
  if (frame.header.type != FrameType::order) return;
  for (const ShardOrder& order : understood(decode_orders(frame))) {
    shard_.carry_out(order,
                     {[this](const Shard::Model& model) { send_model(model); },
                      [this](ShardSection section) { tell(encode_section(run_id_, std::move(section))); }});
  }
}

void ShardProcess::link(ClientId client) { tell(encode_signal(FrameType::linked, run_id_, client)); }

void ShardProcess::unlink(ClientId client) { tell(encode_signal(FrameType::lost, run_id_, client)); }

void ShardProcess::take_part(const Frame& frame) {
  const FrameHeader& header = frame.header;
  bytes_up_ += frame.wire_bytes();
  const auto part = decode_update(frame);
  const auto serving = part ? shard_.take(part.value()) : std::nullopt;
  tell(encode_part(run_id_, {header.client, header.round, serving.has_value(), bytes_down_, bytes_up_,
                             serving.value_or(0)}));
}

void ShardProcess::send_model(const Shard::Model& model) {
  encode_range(run_id_, number_, model, model_);
  bytes_down_ += model_.wire_bytes();
  if (!connections_.has(model.client)) return;  // shard 0 has been told
  connections_.ask(model.client, 1);
  connections_.send(model.client, model_);
}

}  // namespace gossamer
