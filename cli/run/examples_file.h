#pragma once

#include <string>

#include "core/files.h"
#include "datasets/dataset.h"

namespace gossamer {

// Writes the examples as a model gets them, as safetensors: K.x and K.y for client K, test.x and test.y, and
// `with_client_tests` also K.test.x and K.test.y. Throws FileError if they do not fit into memory.
void write_examples(const std::string& file, const FederatedData& data, bool with_client_tests,
                    Readers readers);

}  // namespace gossamer
