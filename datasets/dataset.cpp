#include "datasets/dataset.h"

#include <stdexcept>

#include "datasets/preparation/preparation.h"
#include "datasets/splits/test_part.h"

namespace gossamer {

void ExampleSet::gather(std::span<const std::int64_t>, float*, std::int64_t*) const {
  throw std::logic_error("these examples are tokens, not numbers");
}

void ExampleSet::gather(std::span<const std::int64_t>, std::int64_t*, std::int64_t*) const {
  throw std::logic_error("these examples are numbers, not tokens");
}

void ExampleSet::gather_crop(std::int64_t, const RandomCrop&, float*, std::int64_t*) const {
  throw std::logic_error("these examples are not image files");
}

std::shared_ptr<const ExampleSet> ExampleSet::copy(std::span<const std::uint32_t>) const { return nullptr; }

std::shared_ptr<const ExampleSet> FederatedData::test_of(ClientId client) const {
  return test_part(test(), client, clients());
}

Preparation FederatedData::preparation(std::optional<ClientId>) const { return {shape().fill}; }

DataSource FederatedData::source() const { return {}; }

}  // namespace gossamer
