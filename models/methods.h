#pragma once

#include "models/models.h"

namespace gossamer {

// model.file: a TorchScript module in place of a model of the table. Throws FileError.
std::unique_ptr<Model> make_script_model(const Options& options, const ExampleShape& shape);

}  // namespace gossamer
