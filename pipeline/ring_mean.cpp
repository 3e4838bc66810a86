#include "pipeline/ring_mean.h"

#include "compression/compressor.h"
#include "core/checksum.h"
#include "core/error.h"

namespace gossamer {

RingMean::RingMean(StageInbox& inbox, Round round, std::span<float> values, double weight)
    : inbox_(inbox), round_(round), values_(values), weight_(weight) {
  for (float& value : values_) value *= static_cast<float>(weight);
  if (!all_finite(std::as_bytes(values_)))
    throw RunError(divergence(": the update is not finite; a lower client.lr may help"));
  send_segment(weight);
}

std::span<float> RingMean::segment_of_hop(std::int64_t hop) const {
  const std::int64_t ring = inbox_.plan.pipelines;
  const auto index = static_cast<std::size_t>((inbox_.plan.pipeline_of(inbox_.self) + 2 * ring - hop) % ring);
  const auto bound = [&](std::size_t i) { return values_.size() * i / static_cast<std::size_t>(ring); };
  return values_.subspan(bound(index), bound(index + 1) - bound(index));
}

void RingMean::send_segment(double weight) {
  StageMessage message{.subject = Subject::segment,
                       .round = round_,
                       .index = hop_,
                       .weight = weight,
                       .content = pack<float>(segment_of_hop(hop_))};
  sent_bytes_ += message.traffic_bytes();
  inbox_.send(inbox_.plan.ring_next(inbox_.self), std::move(message));
}

bool RingMean::advance() {
  const std::int64_t adding_hops = inbox_.plan.pipelines - 1;
  while (hop_ < 2 * adding_hops) {
    if (!inbox_.has(Subject::segment)) return false;
    const StageMessage message = inbox_.take(Subject::segment);
    if (message.round != round_ || message.index != hop_)
      reject_message(inbox_.plan, message, "a segment out of turn");
    const std::span<float> segment = segment_of_hop(++hop_);
    const auto floats = make_no_compressor(segment.size());
    const auto read = hop_ <= adding_hops ? floats->decompress_add(message.content, 1, segment)
                                          : floats->decompress(message.content, segment);
    if (!read) reject_message(inbox_.plan, message, read.fault().reason);
    const double weight = hop_ <= adding_hops ? message.weight + weight_ : 0;
    if (hop_ == adding_hops) {
      for (float& value : segment) value /= static_cast<float>(weight);
    }
    if (hop_ < 2 * adding_hops) send_segment(weight);
  }
  return true;
}

}  // namespace gossamer
