#include "peers/means/gathered_residuals.h"

#include <algorithm>

#include "client/trainers/exchange/gradient_parts.h"
#include "client/trainers/gradients/gradient_flow.h"

namespace gossamer {

GatheredResiduals gathered_residuals(const Options& options, std::span<const TensorSpec> tensors,
                                     std::span<const std::size_t> factored, bool has_short_parts) {
  const auto longest =
      static_cast<std::size_t>(options.integer("algorithm.sync_sgd.bucket_kb")) * 1024 / sizeof(float);
  GatheredResiduals all;
  for (const TensorSpec& tensor : tensors) {
    if (tensor.role != TensorRole::parameter || std::ranges::contains(factored, tensor.offset)) continue;
    for_parts(tensor, longest, [&](std::size_t begin, std::size_t count) {
      TensorSpec part = layout_of_part(tensor, count).tensors()[0];
      if (!has_short_parts) part.cut_from = 0;
      const auto compressor = up_compressors().make(options, ParameterLayout({part}));
      for (const StatePiece& piece : compressor->state_pieces())
        all.pieces.push_back({tensor.offset + begin + piece.begin, piece.size, all.floats + piece.state_begin,
                              piece.state_size});
      all.floats += compressor->state_floats();
    });
  }
  return all;
}

}  // namespace gossamer
