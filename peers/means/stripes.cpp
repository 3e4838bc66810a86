#include "peers/means/stripes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/trainers/exchange/gradient_parts.h"
#include "compression/matrix.h"
#include "compression/matrix_profile.h"
#include "compression/one_bit_matrix.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

constexpr std::size_t kLeastStripeFloats = 2048;
// The smallest unit into which a tensor is cut: in floats, or in rows if the method compresses matrices.
constexpr std::size_t kUnitFloats = 512, kUnitRows = 32;

bool compresses_matrices(const Options& options) {
  return compresses_with(options, UpdateMethod::powersgd, UpdateMethod::low_rank) ||
         has_matrix_profile(options.text("compression.up"), options) ||
         (compresses_with(options, UpdateMethod::one_bit) && has_matrix_scales(options));
}

}  // namespace

std::vector<ParameterLayout> cut_into_stripes(const Options& options, const ParameterLayout& layout,
                                              int world_size) {
  const bool by_rows = compresses_matrices(options);
  std::size_t total = 1, before = 0;  // both count only floats that are sent
  for (const TensorSpec& tensor : layout.tensors()) total += tensor.travels() ? tensor.size : 0;
  std::vector<std::vector<TensorSpec>> stripes(
      std::clamp<std::size_t>(total / kLeastStripeFloats, 1, static_cast<std::size_t>(world_size)));
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.size == 0) continue;
    const std::size_t row = by_rows ? std::max<std::size_t>(MatrixShape(tensor.shape).columns, 1) : 1;
    const std::size_t rows = tensor.size / row, travelling = tensor.travels() ? tensor.size : 0;
    const std::size_t units =
        std::max<std::size_t>(travelling / row / (row > 1 ? kUnitRows : kUnitFloats), 1);
    const auto begin_of = [&](std::size_t unit) { return rows * unit / units * row; };
    const auto stripe_of = [&](std::size_t unit) {
      return (before + travelling * (2 * unit + 1) / (2 * units)) * stripes.size() / total;
    };
    for (std::size_t first = 0, end = 1; end <= units; ++end) {
      if (end < units && stripe_of(end) == stripe_of(first)) continue;
      stripes[stripe_of(first)].push_back(
          layout_of_part(tensor, begin_of(end) - begin_of(first)).tensors()[0]);
      first = end;
    }
    before += travelling;
  }
  std::vector<ParameterLayout> layouts;
  for (std::vector<TensorSpec>& tensors : stripes) {
    if (!tensors.empty()) layouts.emplace_back(std::move(tensors));
  }
  return layouts;
}

Routes routes_of_stripes(const ParameterLayout& layout, std::size_t stripes, Rank self, int world_size) {
  const auto first_owner = static_cast<Rank>(layout.fingerprint() % static_cast<std::uint64_t>(world_size));
  return stripe_routes(self, world_size, static_cast<int>(stripes), first_owner);
}

}  // namespace gossamer
