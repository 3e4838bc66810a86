#include "client/datasets/unlabelled.h"

#include "client/datasets/preparation/new_examples.h"

namespace gossamer {

std::shared_ptr<const ExampleSet> read_unlabelled(const Options& options, const FederatedData& data,
                                                  const std::filesystem::path& file) {
  return data.scaled_alike(read_new_examples(describe_data(options, data), file).examples);
}

}  // namespace gossamer
