#include "server/cohort/listening_sampler.h"

#include <algorithm>

#include "server/cohort/methods.h"

namespace gossamer {

ListeningSampler::ListeningSampler() : uniform_(make_uniform_sampler()) {}

void ListeningSampler::save(CheckpointWriter& writer) const {
  std::vector<Participation> parts;
  parts.reserve(last_.size());
  for (const auto& [client, part] : last_) parts.push_back(part);
  writer.add_text("cohort",
                  {reinterpret_cast<const char*>(parts.data()), parts.size() * sizeof(Participation)});
}

void ListeningSampler::restore(const CheckpointReader& reader) {
  last_.clear();
  for (const Participation& part : reader.array<Participation>("cohort")) hear(part);
}

void ListeningSampler::keep_top_ranked(std::vector<std::pair<double, ClientId>>& ranked, std::int64_t size,
                                       std::vector<ClientId>& kept) {
  std::ranges::sort(ranked);
  kept.clear();
  for (const auto& [key, client] : ranked) {
    if (std::ssize(kept) < size) kept.push_back(client);
  }
  std::ranges::sort(kept);
}

}  // namespace gossamer
