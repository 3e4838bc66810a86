#pragma once

#include <map>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// client.class_weights: the factor of each class in a client's training loss. Not thread-safe.
class ClassWeights {
 public:
  // Throws ConfigError if the setting does not fit the data or the run's privacy.
  ClassWeights(const Options& options, const ExampleShape& shape);

  // Returns one positive weight per class; empty if the setting is not given. Valid until the next call.
  const std::vector<float>& of(ClientId client, const ExampleSet& examples);

 private:
  bool is_balanced_;
  bool has_warned_ = false;
  std::vector<float> listed_;
  std::map<ClientId, std::vector<float>> balanced_;  // cached, since counting reads all examples
};

}  // namespace gossamer
