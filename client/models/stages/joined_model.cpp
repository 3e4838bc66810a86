#include "client/models/stages/joined_model.h"

#include "client/models/files/described_model.h"
#include "client/models/stages/block_source.h"
#include "core/run_folder.h"

namespace gossamer {

std::string JoinedModel::save(const Options& options, const ExampleShape& shape,
                              ModelDescription description) {
  const std::span<const float> values = weights_.values();
  describe_weights(weights_.layout(), values, description);
  make_block_source(options, shape)->save(path_.string(), weights_.layout(), values, description);
  write_described_weights(RunFolder::described(path_), weights_.layout(), values, description);
  return description.weights_sha256;
}

}  // namespace gossamer
