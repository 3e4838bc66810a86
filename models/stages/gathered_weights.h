#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "core/files.h"
#include "core/system/file_mapping.h"
#include "models/stages/cuts.h"

namespace gossamer {

// Assembles the weights of all stages into the whole model's flat vector, in a scratch file and never in this
// process's memory. Needs no libtorch. Throws RunError if the disk fails.
class GatheredWeights {
 public:
  // Creates the unnamed scratch file in the folder of `path`.
  GatheredWeights(ModelOutline outline, const std::filesystem::path& path);

  // Stores a piece of a stage's values() that begins at `offset`. Pieces may come in any order, each float
  // once. Throws std::invalid_argument if the piece reaches beyond the stage.
  void write(BlockRange stage, std::size_t offset, std::span<const float> values);

  const ParameterLayout& layout() const noexcept { return layout_; }
  // Returns the whole vector, mapped from the file. Throws std::logic_error until all floats are written.
  std::span<const float> values();

 private:
  ModelOutline outline_;
  ParameterLayout layout_;
  std::string name_;
  ScratchFile floats_;
  std::size_t written_ = 0;
  std::optional<FileMapping> mapping_;
};

}  // namespace gossamer
