#pragma once

#include <memory>
#include <span>
#include <string>

#include "models/files/model_description.h"
#include "models/model.h"
#include "models/stages/cuts.h"

namespace gossamer {

// A factory for parts of a model. It holds only the model's outline, and builds blocks on request.
class BlockSource {
 public:
  virtual ~BlockSource() = default;

  virtual const ModelOutline& outline() const = 0;
  // Builds these blocks as a model, ignoring model.initial. Requires that both ends are possible cuts.
  virtual std::unique_ptr<Model> make(BlockRange blocks) const = 0;
  // Writes model.pt of the whole model, without a copy of `values`. Throws RunError.
  virtual void save(const std::string& path, const ParameterLayout& layout, std::span<const float> values,
                    const ModelDescription& description) const = 0;
};

// Return the source of any model, and of a TorchScript model. Both throw like outline_model(). `options` must
// outlive the result.
std::unique_ptr<BlockSource> make_block_source(const Options& options, const ExampleShape& shape);
std::unique_ptr<BlockSource> make_script_source(const Options& options, const ExampleShape& shape);

// Returns a read-only view of `tensor` within `values`.
at::Tensor view_of_tensor(const TensorSpec& tensor, std::span<const float> values);

// Copies the tensors of `part`, some blocks of `whole`, from a file of the whole model's weights. The other
// tensors are only mapped. Throws FileError.
void load_part_weights(Model& part, const ModelOutline& whole, const std::string& path);

}  // namespace gossamer
