#include "pipeline/split/wire.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "comms/codec.h"
#include "core/checksum.h"
#include "core/error.h"
#include "pipeline/split/plan.h"

namespace gossamer {
namespace {

bool is_label_of(const ExampleShape& shape, std::int32_t label) {
  if (shape.has_numbers()) return all_finite(std::as_bytes(std::span(&label, 1)));
  return (label >= 0 && label < shape.classes) || (label == kIgnoredLabel && shape.may_ignore_labels());
}

}  // namespace

CutFrameCodec::CutFrameCodec(const Options& options, ExampleShape shape, Side side)
    : shape_(std::move(shape)),
      side_(side),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      activations_(options, options.text("split.compression"), options.real("split.density")),
      gradients_(options, options.text("split.gradient_compression"), options.real("split.density")),
      plain_(options, "none", 1) {}

CutCodec& CutFrameCodec::codec(Coding coding) {
  if (coding == Coding::plain) return plain_;
  return coding == Coding::activations ? activations_ : gradients_;
}

Frame CutFrameCodec::pack(FrameHeader header, Coding coding, std::span<const float> values,
                          std::span<const std::int64_t> labels) {
  if (!all_finite(std::as_bytes(values)))
    throw RunError("the values at the cut are not finite; a lower client.lr or scaled features may help");
  header.elements = values.size();
  const std::array stream{static_cast<std::uint64_t>(header.client), header.sequence,
                          static_cast<std::uint64_t>(side_)};
  Rng rng(seed_, Purpose::compression, checksum_of(std::as_bytes(std::span(stream))),
          static_cast<std::uint64_t>(header.round));
  SharedBytes coded = values.empty() ? SharedBytes{} : codec(coding).encode(values, rng).payload;
  if (labels.empty()) return make_frame(std::move(header), std::move(coded));

  ByteBuffer payload(coded.size() + labels.size() * sizeof(std::int32_t));
  std::ranges::copy(coded.bytes, payload.begin());
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto label = static_cast<std::int32_t>(labels[i]);
    std::memcpy(&payload[coded.size() + i * sizeof label], &label, sizeof label);
  }
  return make_frame(std::move(header), SharedBytes::of(std::move(payload)));
}

Result<DecodedCutFrame> CutFrameCodec::unpack(const Frame& frame, Coding coding, std::size_t floats,
                                              bool labelled) {
  const std::int64_t examples = frame.header.samples;
  if (examples < 1 || examples > SplitPlan::kMostExamples)
    return malformed("a frame of " + std::to_string(examples) + " examples");
  floats *= static_cast<std::size_t>(examples);
  const std::size_t labels = labelled ? static_cast<std::size_t>(examples * shape_.labels) : 0;
  const std::span<const std::byte> bytes = frame.payload.bytes;
  if (frame.header.elements != floats || bytes.size() < labels * sizeof(std::int32_t))
    return malformed("a frame that does not fit the cut");

  const std::size_t coded = bytes.size() - labels * sizeof(std::int32_t);
  DecodedCutFrame content;
  content.labels.reserve(labels);
  for (std::size_t i = 0; i < labels; ++i) {
    std::int32_t label = 0;
    std::memcpy(&label, &bytes[coded + i * sizeof label], sizeof label);
    if (!is_label_of(shape_, label)) return malformed("an invalid label");
    content.labels.push_back(label);
  }
  if (floats == 0) return content;
  auto values = codec(coding).decode({floats, {frame.payload.owner, bytes.first(coded)}}, floats);
  if (!values) return values.fault();
  content.values = std::move(values).value();
  return content;
}

bool crosses_cut(FrameType type) noexcept {
  return type == FrameType::activation || type == FrameType::gradient;
}

bool is_answer_to(const FrameHeader& answer, const FrameHeader& question) noexcept {
  return crosses_cut(answer.type) && answer.client == question.client && answer.round == question.round &&
         answer.sequence == question.sequence;
}

Frame edge_refusal(const FrameHeader& question, const std::string& reason) {
  const SharedBytes text = encode_text(FrameType::refuse, 0, 0, reason).payload;
  return make_frame({.type = FrameType::gradient,
                     .round = question.round,
                     .client = question.client,
                     .sequence = question.sequence},
                    text);
}

std::optional<std::string> reason_of_refusal(const Frame& answer) {
  if (answer.header.samples != 0) return std::nullopt;
  if (answer.payload.size() == 0) return "";
  return decode_text(make_frame({.type = FrameType::refuse}, answer.payload)).value_or("no reason given");
}

std::string first_line_of(const std::exception& error) {
  const std::string text = error.what();
  return text.substr(0, text.find('\n'));
}

}  // namespace gossamer
