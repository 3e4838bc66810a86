#include "peers/elastic/repeatable_mean.h"

#include <bit>
#include <stdexcept>
#include <utility>

#include "compression/density.h"

namespace gossamer {

RepeatableMean::RepeatableMean(const Options& options, const ParameterLayout& layout,
                               const Topology& topology, Rank self, int population)
    : options_(options),
      layout_(layout),
      topology_(topology),
      full_place_{form_of_compressed_mean(options, layout, topology, population), self, population} {}

CompressedMean& RepeatableMean::begin_attempt(Rank self, int world_size) {
  const bool has_moved = self != place_.self || world_size != place_.world_size;
  if (std::exchange(has_uncommitted_residual_, true) || has_moved) {
    place_ = {possible_form_of_compressed_mean(options(), layout_, topology_, world_size), self, world_size};
    mean_ = make_compressed_mean(options(), layout_, topology_, self, world_size, place_.form);
    if (place_.has_residual_of(residual_place_) && !mean_->restore(residual_))
      throw std::logic_error("RepeatableMean: a residual of another length");
  }
  return *mean_;
}

void RepeatableMean::let_density_fall(Round round) {
  const std::uint64_t rounds = std::bit_floor(static_cast<std::uint64_t>(round));
  const std::string& method = options_.text("compression.up");
  if (std::exchange(fitted_rounds_, rounds) == rounds || !open_density(options_, method)) return;
  fit_density(fitted_.emplace(options_), method, static_cast<double>(rounds));
  has_uncommitted_residual_ = true;  // so that the next attempt makes a new mean
}

void RepeatableMean::commit() {
  residual_.assign(mean_->left_out().begin(), mean_->left_out().end());
  residual_place_ = place_;
  has_uncommitted_residual_ = false;
}

std::span<const float> RepeatableMean::residual() const noexcept {
  return full_place_.has_residual_of(residual_place_) ? std::span(residual_) : std::span<const float>{};
}

Result<std::monostate> RepeatableMean::restore(std::span<const float> residual) {
  if (!residual.empty()) {
    const auto at_home =
        make_compressed_mean(options_, layout_, topology_, full_place_.self, full_place_.world_size);
    if (const auto fits = at_home->restore(residual); !fits) return fits;
  }
  residual_.assign(residual.begin(), residual.end());
  residual_place_ = full_place_;
  has_uncommitted_residual_ = true;
  return std::monostate{};
}

}  // namespace gossamer
