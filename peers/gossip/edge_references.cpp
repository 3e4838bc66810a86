#include "peers/gossip/edge_references.h"

#include <utility>

namespace gossamer {

EdgeReferences::EdgeReferences(std::span<const float> first, std::size_t statistics)
    : first_(first.begin(), first.end() - static_cast<std::ptrdiff_t>(statistics)) {}

std::span<const float> EdgeReferences::reference_for(ClientId other) const {
  const auto found = moved_.find(other);
  return found == moved_.end() ? first_ : found->second;
}

SharedFloats EdgeReferences::difference(ClientId other, const PeerModel& model) const {
  const std::span<const float> reference = reference_for(other);
  FloatBuffer values(model.values().begin(), model.values().end());
  for (std::size_t i = 0; i < reference.size(); ++i) values[i] -= reference[i];
  return SharedFloats::of(std::move(values));
}

Result<std::monostate> EdgeReferences::exchange(ClientId other, const Compressed& own,
                                                const Compressed& theirs, const Compressor& method,
                                                PeerModel& model) {
  FloatBuffer sent(model.values().size()), step(sent.size());
  if (auto read = method.decompress(own, sent); !read) return read;
  if (auto read = method.decompress(theirs, step); !read) return read;
  FloatBuffer& reference = moved_.try_emplace(other, first_).first->second;
  for (std::size_t i = 0; i < reference.size(); ++i) reference[i] += (step[i] + sent[i]) / 2;
  for (std::size_t i = 0; i < step.size(); ++i) step[i] = (step[i] - sent[i]) / 2;
  model.add(step);
  if (latest_ != other) previous_ = std::exchange(latest_, other);
  return std::monostate{};
}

void EdgeReferences::write_mean_of_last_two(std::span<float> mean, const std::set<ClientId>& lost) const {
  const std::span<const float> latest = reference_for(latest_.value());
  const std::span<const float> previous =
      previous_ && !lost.contains(*previous_) ? reference_for(*previous_) : latest;
  for (std::size_t i = 0; i < latest.size(); ++i) mean[i] = (latest[i] + previous[i]) / 2;
}

}  // namespace gossamer
