#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "client/models/stages/cuts.h"
#include "core/files.h"
#include "core/system/file_mapping.h"

namespace gossamer {

// The values of all stages as the whole model's flat vector, on a disk and never in this process's memory.
// Needs no libtorch. Throws RunError if the disk fails.
class GatheredWeights {
 public:
  // The floats lie in the folder of `path`, in a file without a name.
  GatheredWeights(ModelOutline outline, const std::filesystem::path& path);

  // A piece of a stage's values(), which begins at `offset` there. In any order, each float once. Throws
  // std::invalid_argument if it reaches beyond the stage.
  void write(BlockRange stage, std::size_t offset, std::span<const float> values);

  const ParameterLayout& layout() const noexcept { return layout_; }
  // Throws std::logic_error until all floats are written.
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
