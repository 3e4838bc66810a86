#include "cli/run/examples_file.h"

#include <torch/types.h>

#include <numeric>

#include "client/trainers/batches/batch_room.h"
#include "core/system/input_memory.h"
#include "models/files/weight_files.h"

namespace gossamer {
namespace {

void add_examples(NamedTensors& tensors, const std::string& name, const ExampleSet& examples) {
  const ExampleShape& shape = examples.shape();
  std::vector<std::int64_t> rows(static_cast<std::size_t>(examples.size())), extents = shape.label_extents;
  std::ranges::iota(rows, 0);
  BatchRoom room;
  room.allocate(shape, examples.size());
  room.gather(examples, rows);
  if (extents.empty() && shape.labels > 1) extents = {shape.labels};
  extents.insert(extents.begin(), examples.size());
  const at::Tensor labels = room.labels().view(extents);
  tensors.emplace_back(name + ".x", room.features());
  tensors.emplace_back(name + ".y", shape.has_numbers() ? labels.to(at::kInt).view(at::kFloat) : labels);
}

}  // namespace

void write_examples(const std::string& file, const FederatedData& data, bool with_client_tests,
                    Readers readers) {
  std::int64_t examples = data.test()->size();
  for (ClientId client = 0; client < data.clients(); ++client) examples += data.examples(client);
  const auto values =
      static_cast<std::uint64_t>(examples * (data.shape().feature_count() + data.shape().labels));
  require_memory(file, 2 * sizeof(float) * values);
  NamedTensors tensors;
  for (ClientId client = 0; client < data.clients(); ++client) {
    add_examples(tensors, std::to_string(client), *data.client(client));
    if (with_client_tests) add_examples(tensors, std::to_string(client) + ".test", *data.test_of(client));
  }
  add_examples(tensors, "test", *data.test());
  write_atomically(file, to_safetensors(tensors), readers);
}

}  // namespace gossamer
