#pragma once

#include <map>
#include <memory>

#include "server/cohort/cohort_sampler.h"

namespace gossamer {

// A sampler that draws uniformly, then chooses by each client's last participation, which checkpoints keep.
class ListeningSampler : public CohortSampler {
 public:
  ListeningSampler();

  std::vector<std::int64_t> sample(std::int64_t population, std::int64_t size, std::uint64_t seed,
                                   Round round) final {
    return uniform_->sample(population, size, seed, round);
  }
  bool listens() const noexcept final { return true; }
  void hear(const Participation& part) final { last_[part.client] = part; }
  void save(CheckpointWriter& writer) const final;
  void restore(const CheckpointReader& reader) final;

 protected:
  // Returns the client's last participation; null if none is known.
  const Participation* last_of(ClientId client) const {
    const auto found = last_.find(client);
    return found == last_.end() ? nullptr : &found->second;
  }
  const std::map<ClientId, Participation>& heard() const noexcept { return last_; }
  // Keeps in `drawn` the `size` clients with the largest key_of(), sorted by id.
  template <class Key>
  static void keep_largest(std::vector<ClientId>& drawn, std::int64_t size, const Key& key_of) {
    std::vector<std::pair<double, ClientId>> ranked;
    ranked.reserve(drawn.size());
    for (const ClientId client : drawn) ranked.emplace_back(-key_of(client), client);
    keep_top_ranked(ranked, size, drawn);
  }

 private:
  static void keep_top_ranked(std::vector<std::pair<double, ClientId>>& ranked, std::int64_t size,
                              std::vector<ClientId>& kept);

  const std::unique_ptr<CohortSampler> uniform_;
  std::map<ClientId, Participation> last_;
};

}  // namespace gossamer
