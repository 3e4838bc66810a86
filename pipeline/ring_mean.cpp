#include "pipeline/ring_mean.h"

#include "compression/compressor.h"
#include "core/checksum.h"
#include "core/error.h"

namespace gossamer {

RingMean::RingMean(StagePost& post, Round round, std::span<float> values, double weight)
    : post_(post), round_(round), values_(values), weight_(weight) {
  for (float& value : values_) value *= static_cast<float>(weight);
  if (!all_finite(std::as_bytes(values_)))
    throw RunError("training diverged: the update is not finite; a lower client.lr may help");
  send(weight);
}

std::span<float> RingMean::segment_of(std::int64_t hop) const {
  const std::int64_t ring = post_.plan.pipelines;
  const auto index = static_cast<std::size_t>((post_.plan.pipeline_of(post_.self) + 2 * ring - hop) % ring);
  const auto bound = [&](std::size_t i) { return values_.size() * i / static_cast<std::size_t>(ring); };
  return values_.subspan(bound(index), bound(index + 1) - bound(index));
}

void RingMean::send(double weight) {
  Letter letter{.subject = Subject::segment,
                .round = round_,
                .index = hop_,
                .weight = weight,
                .content = pack<float>(segment_of(hop_))};
  sent_bytes_ += letter.wire_bytes();
  post_.send(post_.plan.ring_next(post_.self), std::move(letter));
}

bool RingMean::advance() {
  const std::int64_t adding_hops = post_.plan.pipelines - 1;
  while (hop_ < 2 * adding_hops) {
    if (!post_.has(Subject::segment)) return false;
    const Letter letter = post_.take(Subject::segment);
    if (letter.round != round_ || letter.index != hop_) reject(post_.plan, letter, "a segment out of turn");
    const std::span<float> segment = segment_of(++hop_);
    const auto floats = make_no_compressor(segment.size());
    const auto read = hop_ <= adding_hops ? floats->decompress_add(letter.content, 1, segment)
                                          : floats->decompress(letter.content, segment);
    if (!read) reject(post_.plan, letter, read.fault().reason);
    const double weight = hop_ <= adding_hops ? letter.weight + weight_ : 0;
    if (hop_ == adding_hops) {
      for (float& value : segment) value /= static_cast<float>(weight);
    }
    if (hop_ < 2 * adding_hops) send(weight);
  }
  return true;
}

}  // namespace gossamer
