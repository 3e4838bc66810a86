#include "client/trainers/batches/poisson_lots.h"

#include <torch/torch.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "privacy/noise/poisson_sample.h"

namespace gossamer {

void PoissonLots::start(std::shared_ptr<const ExampleSet> examples, double q, RandomWords random) {
  if (!(q > 0 && q <= 1)) throw std::invalid_argument("a sampling rate lies in (0, 1]");
  examples_ = std::move(examples);
  q_ = q;
  random_ = std::move(random);
  lot_.clear();
  given_ = 0;
  room_.allocate(examples_->shape(), std::min(largest_part_, examples_->size()));
}

std::int64_t PoissonLots::draw() {
  lot_.clear();
  given_ = 0;
  poisson_sample(examples_->size(), q_, random_, [this](std::int64_t example) { lot_.push_back(example); });
  return static_cast<std::int64_t>(lot_.size());
}

std::optional<PoissonLots::Part> PoissonLots::next() {
  const std::size_t count = std::min(lot_.size() - given_, static_cast<std::size_t>(largest_part_));
  if (count == 0) return std::nullopt;
  room_.gather(*examples_, std::span(lot_).subspan(given_, count));
  given_ += count;
  return Part{room_.features(), room_.labels(), static_cast<std::int64_t>(count)};
}

}  // namespace gossamer
