#include "compression/state_migration.h"

#include <algorithm>
#include <utility>

#include "compression/tensor_ways.h"

namespace gossamer {
namespace {

// Returns the compressor whose state has the older format; null if it equals the current one.
std::unique_ptr<Compressor> old_compressor(const Options& options, const ParameterLayout& part) {
  const TensorWays ways(options);
  std::vector<TensorSpec> tensors = part.tensors();
  bool differs = false;
  for (TensorSpec& tensor : tensors) {
    const TensorWay way = ways.of(tensor);
    tensor.cut_from = 0;
    differs = differs || ways.of(tensor) != way;
  }
  if (!differs) return nullptr;
  FloatBuffer frozen(part.frozen().begin(), part.frozen().end());
  return up_compressors().make(options, ParameterLayout(std::move(tensors), std::move(frozen)));
}

}  // namespace

StateMigration::StateMigration(std::span<const StatePiece> before, std::span<const StatePiece> now,
                               std::size_t floats) {
  for (const StatePiece& from : before) {
    for (const StatePiece& to : now) copy_overlap(from, to);
  }
  new_floats_ = floats;
}

void StateMigration::add(const Options& options, const ParameterLayout& part, const Compressor& compressor) {
  const std::size_t floats = compressor.state_floats();
  if (floats == 0) return;
  const auto old = old_compressor(options, part);
  if (!old || old->state_floats() == floats) {
    copies_.push_back({old_floats_, new_floats_, floats});
  } else {
    const std::vector<StatePiece> pieces = compressor.state_pieces();
    for (const StatePiece& before : old->state_pieces()) {
      for (const StatePiece& now : pieces) copy_overlap(before, now);
    }
  }
  old_floats_ += old ? old->state_floats() : floats;
  new_floats_ += floats;
}

// Plans the copy of two pieces' overlap. A piece's state begins with its velocity, if any, and its residual.
void StateMigration::copy_overlap(const StatePiece& before, const StatePiece& now) {
  const std::size_t begin = std::max(before.begin, now.begin);
  const std::size_t end = std::min(before.begin + before.size, now.begin + now.size);
  if (begin >= end) return;
  const std::size_t from = old_floats_ + before.state_begin + begin - before.begin;
  const std::size_t to = new_floats_ + now.state_begin + begin - now.begin;
  if (before.begin == now.begin && before.size == now.size) {
    copies_.push_back({from, to, std::min(before.state_size, now.state_size)});
    return;
  }
  const std::size_t vectors = std::min(before.state_size / before.size, now.state_size / now.size);
  for (std::size_t i = 0; i < vectors; ++i)
    copies_.push_back({from + i * before.size, to + i * now.size, end - begin});
}

FloatBuffer StateMigration::convert(std::span<const float> stored) const {
  FloatBuffer state(new_floats_, 0.0F);
  for (const Copy& copy : copies_)
    std::ranges::copy(stored.subspan(copy.from, copy.size), state.data() + copy.to);
  return state;
}

}  // namespace gossamer
