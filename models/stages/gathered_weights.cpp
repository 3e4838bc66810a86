#include "models/stages/gathered_weights.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace gossamer {

GatheredWeights::GatheredWeights(ModelOutline outline, const std::filesystem::path& path)
    : outline_(std::move(outline)),
      layout_(outline_.tensors(outline_.whole())),
      name_(path.string() + ".stages"),
      floats_(name_) {}

void GatheredWeights::write(BlockRange stage, std::size_t offset, std::span<const float> values) {
  const std::vector<TensorSpec> tensors = outline_.tensors(stage);
  const std::size_t size = tensors.empty() ? 0 : tensors.back().offset + tensors.back().size;
  if (offset > size || values.size() > size - offset)
    throw std::invalid_argument("values reach beyond their stage");
  for (const TensorSpec& tensor : tensors) {
    const std::size_t begin = std::max(offset, tensor.offset);
    const std::size_t end = std::min(offset + values.size(), tensor.offset + tensor.size);
    if (begin >= end) continue;
    const std::size_t place = std::ranges::find(layout_.tensors(), tensor.name, &TensorSpec::name)->offset;
    floats_.write((place + begin - tensor.offset) * sizeof(float),
                  std::as_bytes(values.subspan(begin - offset, end - begin)));
  }
  written_ += values.size();
}

std::span<const float> GatheredWeights::values() {
  if (written_ != layout_.size()) throw std::logic_error("a stage's values are missing");
  if (!mapping_) {
    mapping_.emplace(name_, floats_.descriptor(), FileMapping::Range{0, written_ * sizeof(float)},
                     FileMapping::Access::read);
  }
  return {reinterpret_cast<const float*>(mapping_->bytes().data()), written_};
}

}  // namespace gossamer
