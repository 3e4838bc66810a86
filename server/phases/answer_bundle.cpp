#include "server/phases/answer_bundle.h"

#include <cstring>
#include <span>
#include <string>
#include <utility>

#include "comms/codec.h"

namespace gossamer {
namespace {

using BundledLength = std::uint32_t;

// Reads one answer from the front of `rest`, and advances `rest`.
Result<CompressedUpdate> read_bundled_answer(std::span<const std::byte>& rest) {
  BundledLength length = 0;
  if (rest.size() < sizeof length) return malformed("it is cut off");
  std::memcpy(&length, rest.data(), sizeof length);
  rest = rest.subspan(sizeof length);
  if (length > rest.size()) return malformed("it is cut off");
  const auto header = decode_header(rest.first(length), rest.size() - length);
  if (!header) return header.fault();
  const auto payload = rest.subspan(length, header.value().payload_bytes);
  rest = rest.subspan(length + payload.size());
  auto frame = decode_frame(header.value(), SharedBytes::of(ByteBuffer(payload.begin(), payload.end())));
  if (!frame) return frame.fault();
  return decode_update(std::move(frame).value());
}

}  // namespace

Compressed bundle_answers(const Answers& answers) {
  ByteBuffer bytes;
  const auto put = [&](std::span<const std::byte> more) {
    bytes.insert(bytes.end(), more.begin(), more.end());
  };
  for (const auto& entry : answers) {
    const Frame frame = encode_update(0, entry.second);
    const HeaderBytes header = encode_header(frame.header);
    const auto length = static_cast<BundledLength>(header.size());
    put(std::as_bytes(std::span(&length, 1)));
    put(header);
    put(frame.payload.bytes);
  }
  return {0, SharedBytes::of(std::move(bytes))};
}

Result<Answers> read_answer_bundle(const Compressed& bundle, std::int64_t clients) {
  Answers answers;
  for (std::span<const std::byte> rest = bundle.payload.bytes; !rest.empty();) {
    auto answer = read_bundled_answer(rest);
    if (!answer) return malformed("an invalid answer of a client: " + answer.fault().reason);
    const ClientId client = answer.value().info.client;
    if (client < 0 || client >= clients || !answers.emplace(client, std::move(answer).value()).second)
      return malformed("an answer of client " + std::to_string(client) + ", which is unknown or there twice");
  }
  return answers;
}

std::uint64_t most_bundle_bytes(std::int64_t clients, std::uint64_t most_answer_bytes) noexcept {
  return static_cast<std::uint64_t>(clients) * (sizeof(BundledLength) + kMostHeaderBytes + most_answer_bytes);
}

Answers unbundle_client_answers(Answers answers, const Children& children, SubtreeReport& below,
                                Actions& actions) {
  if (!children.are_aggregators) return answers;
  Answers all;
  for (const auto& [aggregator, answer] : answers) {
    const auto report = answer.info.notes.get_or_default<SubtreeReport>();
    below.bytes_up += report.bytes_up;
    below.bytes_down += report.bytes_down;
    if (auto bundled = read_answer_bundle(answer.content, children.named_from)) {
      all.merge(bundled.value());
    } else {
      actions.emplace_back(Refuse{aggregator, answer.info.round, bundled.fault().reason});
    }
  }
  return all;
}

}  // namespace gossamer
