// An event file is a sequence of TFRecords: length (8 bytes), its checksum (4), a message `Event` of protocol
// buffers, its checksum (4). The few fields needed here are encoded directly, which saves a dependency on
// protobuf and on TensorFlow's definitions.
#include "core/metrics/event_file.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>
#include <string_view>
#include <system_error>
#include <vector>

#include "core/error.h"
#include "core/metrics/metrics.h"
#include "core/run_folder.h"

namespace gossamer {
namespace {

constexpr std::string_view kEventsPrefix = "events.out.tfevents.";
constexpr std::string_view kEventsSuffix = ".gossamer";

// Field numbers in TensorFlow's event.proto and summary.proto.
constexpr unsigned kEventWallTime = 1, kEventStep = 2, kEventFileVersion = 3, kEventSummary = 5;
constexpr unsigned kEventSessionLog = 7, kSessionStatus = 1, kSessionStart = 1;
constexpr unsigned kSummaryValue = 1, kValueTag = 1, kValueSimple = 2;

template <class Unsigned>
std::string little_endian_bytes(Unsigned value) {
  std::string bytes;
  for (std::size_t i = 0; i < sizeof value; ++i) bytes += static_cast<char>((value >> (8 * i)) & 0xFFU);
  return bytes;
}

std::string proto_varint(std::uint64_t value) {
  std::string bytes;
  for (; value >= 0x80; value >>= 7U) bytes += static_cast<char>((value & 0x7FU) | 0x80U);
  return bytes + static_cast<char>(value);
}

std::string proto_integer(unsigned field, std::uint64_t value) {
  return proto_varint(field << 3U) + proto_varint(value);
}

std::string proto_double(unsigned field, double value) {
  return proto_varint(field << 3U | 1U) + little_endian_bytes(std::bit_cast<std::uint64_t>(value));
}

std::string proto_bytes(unsigned field, const std::string& bytes) {
  return proto_varint(field << 3U | 2U) + proto_varint(bytes.size()) + bytes;
}

std::string proto_float(unsigned field, double value) {
  constexpr double kLargest = std::numeric_limits<float>::max();
  const auto narrow = static_cast<float>(std::clamp(value, -kLargest, kLargest));
  return proto_varint(field << 3U | 5U) + little_endian_bytes(std::bit_cast<std::uint32_t>(narrow));
}

// Returns the CRC-32C, rotated and shifted as TFRecord prescribes.
std::string record_checksum(std::string_view bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
      std::uint32_t rest = byte;
      for (int bit = 0; bit < 8; ++bit) rest = (rest >> 1U) ^ ((rest & 1U) != 0 ? 0x82F63B78U : 0U);
      table[byte] = rest;
    }
    return table;
  }();
  std::uint32_t crc = ~0U;
  for (const char c : bytes) crc = (crc >> 8U) ^ kTable[(crc ^ static_cast<unsigned char>(c)) & 0xFFU];
  return little_endian_bytes<std::uint32_t>(std::rotr(~crc, 15) + 0xA282EAD8U);
}

std::string event_record(double time, Round step, const std::string& content) {
  const std::string event = proto_double(kEventWallTime, time) +
                            proto_integer(kEventStep, static_cast<std::uint64_t>(step)) + content;
  const std::string length = little_endian_bytes<std::uint64_t>(event.size());
  return length + record_checksum(length) + event + record_checksum(event);
}

// Appends the numbers in `value` to `summary`. An object becomes a group of tags, as in client_accuracy/3.
void add_scalars(const std::string& tag, const nlohmann::ordered_json& value, std::string& summary) {
  if (value.is_number() && tag != "round") {
    summary += proto_bytes(kSummaryValue,
                           proto_bytes(kValueTag, tag) + proto_float(kValueSimple, value.get<double>()));
  } else if (value.is_object()) {
    for (const auto& item : value.items())
      add_scalars(tag.empty() ? item.key() : tag + '/' + item.key(), item.value(), summary);
  }
}

// Returns a round's event, built from its line in metrics.jsonl so that the two cannot differ.
std::string round_event_record(const RoundMetrics& metrics, double origin) {
  std::string summary;
  add_scalars({}, nlohmann::ordered_json::parse(to_json(metrics)), summary);
  return event_record(origin + metrics.wall_s, metrics.round, proto_bytes(kEventSummary, summary));
}

// Removes the event files, and returns the latest time in their names, or 0. If another file follows, only
// empties the last one: TensorBoard's Python reader never moves on from a file that was deleted.
std::int64_t clear_event_files(const std::filesystem::path& folder, bool another_follows) {
  std::int64_t latest = 0;
  std::error_code error;
  for (const std::filesystem::directory_entry& entry : std::filesystem::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with(kEventsPrefix)) continue;
    std::uint32_t time = 0;
    const auto read = std::from_chars(name.data() + kEventsPrefix.size(), name.data() + name.size(), time);
    if (read.ec != std::errc{} || read.ptr != kEventsSuffix) continue;
    latest = std::max<std::int64_t>(latest, time);
    if (another_follows && entry.file_size(error) > 0) {
      std::filesystem::resize_file(entry.path(), 0, error);
    } else {
      std::filesystem::remove(entry.path(), error);
    }
    if (error) throw RunError("cannot delete " + entry.path().string() + ": " + error.message());
  }
  return latest;
}

}  // namespace

void EventFile::open(const RunFolder& folder, bool wanted) {
  file_.reset();
  const std::int64_t latest = clear_event_files(folder.path(), wanted);
  if (!wanted) return;
  const std::vector<RoundMetrics> history = read_metrics(folder.metrics());
  const double now =
      std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
  origin_ = now - (history.empty() ? 0 : history.back().wall_s);
  // A TensorBoard that is watching moves on to a file with a later name, and at the start of a session it
  // forgets the steps that it has read.
  const std::string time = std::to_string(std::max(static_cast<std::int64_t>(now), latest + 1));
  const std::filesystem::path path =
      folder.path() / (std::string(kEventsPrefix) + time + std::string(kEventsSuffix));
  file_.emplace(path, AppendFile::Start::empty);
  folder.guard_record(path);
  std::string records =
      event_record(origin_, 0, proto_bytes(kEventFileVersion, "brain.Event:2")) +
      event_record(origin_, 0, proto_bytes(kEventSessionLog, proto_integer(kSessionStatus, kSessionStart)));
  for (const RoundMetrics& metrics : history) records += round_event_record(metrics, origin_);
  file_->append(records);
}

void EventFile::add(const RoundMetrics& metrics) {
  if (file_) file_->append(round_event_record(metrics, origin_));
}

}  // namespace gossamer
