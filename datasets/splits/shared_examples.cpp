// Zhao, Li, Lai, Suda, Civin, Chandra: "Federated learning with non-IID data", 2018. A small set of examples
// that all clients have brings their training closer together.
#include "datasets/splits/shared_examples.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/rng.h"
#include "datasets/example_sets.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

const char* const kFraction = "data.shared_fraction";

class SharedData final : public WrappedData {
 public:
  SharedData(std::unique_ptr<FederatedData> data, double fraction, std::uint64_t seed)
      : WrappedData(std::move(data)) {
    std::vector<std::shared_ptr<const ExampleSet>> parts;
    for (ClientId client = 0; client < data_->clients(); ++client) {
      const std::int64_t size = data_->examples(client);
      const std::int64_t shared = std::llround(fraction * static_cast<double>(size));
      if (shared > 0) parts.push_back(pick(data_->client(client), draw_indices(seed, client, size, shared)));
      ends_.push_back((ends_.empty() ? 0 : ends_.back()) + shared);
    }
    if (!parts.empty()) shared_ = std::make_shared<JoinedExamples>(data_->shape(), std::move(parts));
  }

  std::int64_t examples(ClientId client) const override {
    return data_->examples(client) + ends_.back() - own_shared_count(client);
  }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    auto own = data_->client(client);
    // Selects the other clients' shared examples: the client has its own already.
    std::vector<std::uint32_t> others(static_cast<std::size_t>(ends_.back()));
    std::iota(others.begin(), others.end(), 0U);
    const auto end = others.begin() + ends_[static_cast<std::size_t>(client)];
    others.erase(end - own_shared_count(client), end);
    if (others.empty()) return own;
    std::vector<std::shared_ptr<const ExampleSet>> sets;
    if (own->size() > 0) sets.push_back(std::move(own));
    sets.push_back(pick(shared_, std::move(others)));
    return std::make_shared<JoinedExamples>(shape(), std::move(sets));
  }

 private:
  static std::vector<std::uint32_t> draw_indices(std::uint64_t seed, ClientId client, std::int64_t size,
                                                 std::int64_t count) {
    // Draws from the stream of round 1, since the partitions use that of round 0.
    Rng rng(seed, Purpose::partition, static_cast<std::uint64_t>(client), 1);
    std::vector<std::uint32_t> indices(static_cast<std::size_t>(size));
    std::iota(indices.begin(), indices.end(), 0U);
    for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i)
      std::swap(indices[i], indices[i + static_cast<std::size_t>(rng.below(indices.size() - i))]);
    indices.resize(static_cast<std::size_t>(count));
    return indices;
  }
  std::int64_t own_shared_count(ClientId client) const {
    const auto at = static_cast<std::size_t>(client);
    return ends_[at] - (at == 0 ? 0 : ends_[at - 1]);
  }

  std::shared_ptr<const ExampleSet> shared_;  // all clients' shared examples; null if there are none
  std::vector<std::int64_t> ends_;            // per client: the end of its part of shared_
};

}  // namespace

std::unique_ptr<FederatedData> with_shared_examples(const Options& options,
                                                    std::unique_ptr<FederatedData> data) {
  const double fraction = options.real(kFraction);
  if (fraction == 0) return data;
  const std::string given = std::string(kFraction) + " = " + options.raw(kFraction) + ": ";
  if (data->shape().kind == FeatureKind::tokens)
    throw ConfigError(given + "data.dataset = " + options.text("data.dataset") +
                      " is text, which clients cannot share; leave it out");
  if (options.flag("data.own"))
    throw ConfigError(
        given +
        "with data.own = true each site's data stays there; leave it out, or simulate with data.own = false");
  return std::make_unique<SharedData>(std::move(data), fraction,
                                      static_cast<std::uint64_t>(options.integer("run.seed")));
}

}  // namespace gossamer
