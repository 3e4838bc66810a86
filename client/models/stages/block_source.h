#pragma once

#include <memory>
#include <span>
#include <string>

#include "client/models/files/model_description.h"
#include "client/models/stages/cuts.h"
#include "core/model.h"

namespace gossamer {

// A model that exists as its outline only, and makes its parts on request.
class BlockSource {
 public:
  virtual ~BlockSource() = default;

  virtual const ModelOutline& outline() const = 0;
  // Without model.initial. Requires that the model can be cut at both ends of the range.
  virtual std::unique_ptr<Model> make(BlockRange blocks) const = 0;
  // Writes model.pt of the whole model, without a copy of `values`. Throws RunError.
  virtual void save(const std::string& path, const ParameterLayout& layout, std::span<const float> values,
                    const ModelDescription& description) const = 0;
};

// Both throw as outline_model() does. `options` must outlive the result.
std::unique_ptr<BlockSource> make_block_source(const Options& options, const ExampleShape& shape);
std::unique_ptr<BlockSource> make_script_source(const Options& options, const ExampleShape& shape);

// Must not be written to.
at::Tensor view_of_tensor(const TensorSpec& tensor, std::span<const float> values);

// Copies the tensors of `part`, some blocks of `whole`, from a file of the whole model's weights. The other
// tensors are only mapped. Throws FileError.
void load_part(Model& part, const ModelOutline& whole, const std::string& path);

}  // namespace gossamer
