// The frames of shards with copies, their records in the journal, and snapshots. A holder that is sent any
// parts, and is replaced by its own snapshot at any time, keeps the range of one that is never replaced.
#include <algorithm>

#include "client/session/copy_routes.h"
#include "comms/codec.h"
#include "core/error.h"
#include "server/copies/held_range.h"
#include "server/copies/order_log.h"
#include "tests/fuzz/fuzz_folder.h"
#include "tests/fuzz/require.h"
#include "tests/server/coordinator_support.h"

namespace {

using namespace gossamer;
using Do = ShardOrder::Kind;
using Bytes = std::span<const std::byte>;

constexpr std::size_t kFloats = 2;

Frame frame_of(const FrameHeader& header, Bytes payload) {
  return make_frame(header, SharedBytes::of(ByteBuffer(payload.begin(), payload.end())));
}

void read_frames(const Options& options, Bytes bytes) {
  const Frame frame = frame_of({.type = FrameType::copies}, bytes);
  if (const auto message = decode_copy_message(frame))
    require(encode_copy_message(0, message.value()).header == frame.header);

  CopyRoutes routes(3);
  for (const std::byte byte : bytes) {
    const auto bits = std::to_integer<std::uint8_t>(byte);
    const FrameHeader model{
        .type = FrameType::model, .samples = bits / 16, .shard = static_cast<std::uint8_t>(bits % 4)};
    const auto parcel = routes.add(bits / 4 % 3, {model, {}});
    for (std::size_t range = 0; parcel && range < 3; ++range)
      require((*parcel)[range].header.shard == range && (*parcel)[range].header.samples == model.samples);
  }

  HeldRange range(options, 1, model_of(std::vector<float>(kFloats, 1)), {});
  range.reset();
  range.append_snapshot_piece(bytes);
  try {
    range.start();
  } catch (const RunError&) {
  }
}

void read_record(Bytes bytes) {
  const std::filesystem::path path = std::filesystem::path(fuzz_folder()) / "journal.bin";
  std::filesystem::remove(path);
  Journal(path, 1, 0, std::nullopt, 3)
      .add_orders({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  Journal journal(path, 1, 0, std::nullopt, 3);
  try {
    require(16 + OrderLog().open(journal)->orders.size() * kShardOrderBytes == bytes.size());
  } catch (const FileError&) {
  }
}

FloatBuffer model_in(HeldRange& range) {
  FloatBuffer values;
  range.answer_show_order({Do::show_model},
                          [&](ShardSection section) { values = std::move(section.values); });
  return values;
}

// Ten bytes per step: its kind, the client, and a part's payload.
void hold_range(const Options& options, Bytes script) {
  std::map<ClientId, bool> is_well;
  const HeldRange::Callbacks answers{
      [](const Frame&, bool) {}, [&](const PartReceipt& notice) { is_well[notice.client] = notice.well; }};
  const auto started = [&](Bytes snapshot) {
    auto range = std::make_unique<HeldRange>(options, 1, model_of(std::vector<float>(kFloats, 1)), answers);
    range->reset();
    range->append_snapshot_piece(snapshot);
    range->start();
    return range;
  };
  const auto kept = started({});
  auto replaced = started({});
  std::uint64_t position = 1;
  const auto order = [&](const ShardOrder& given) {
    for (HeldRange* range : {kept.get(), replaced.get()}) range->apply_order(given, position);
    ++position;
  };
  for (; script.size() >= 10; script = script.subspan(10)) {
    const auto kind = std::to_integer<std::uint64_t>(script[0]);
    const auto client = std::to_integer<ClientId>(script[1]) % 3;
    if (kind % 4 == 0) {
      is_well[client] = false;
      order({Do::serve, client, 1});
    } else if (kind % 4 == 1) {
      const FrameHeader header{.type = FrameType::update, .round = 1, .client = client, .elements = kFloats};
      const Frame part = frame_of(header, script.subspan(2, kind > 240 ? 7 : 8));
      const std::uint64_t serving = position - 1 - kind / 4 % 4;
      for (HeldRange* range : {kept.get(), replaced.get()})
        range->add_update_part(as_update_part(part, 1, serving));
    } else if (kind % 4 == 2 && std::exchange(is_well[client], false)) {
      order({Do::add_stale, client, 1, 1});
      order({Do::commit});
    } else if (kind % 4 == 3) {
      replaced = started(replaced->snapshot());
    }
  }
  require(std::ranges::equal(std::as_bytes(std::span<const float>(model_in(*kept))),
                             std::as_bytes(std::span<const float>(model_in(*replaced)))));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const Options options = server_options(
      {{"sync.mode", "async"}, {"sync.correction", "delay_compensation"}, {"server.optimizer", "momentum"}});
  if (size == 0) return 0;
  const Bytes bytes = std::as_bytes(std::span(data + 1, size - 1));
  read_frames(options, bytes);
  if (data[0] == 0) read_record(bytes);
  hold_range(options, bytes);
  return 0;
}
