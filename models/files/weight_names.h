#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace gossamer {

// Returns, for each name of a model's tensors, its position among the names of a file. If that matches
// better, it ignores the name parts that torch.compile(), DistributedDataParallel and Opacus add, and a
// prefix common to all names of the file, or else to all of the model.
std::vector<std::optional<std::size_t>> match_weight_names(const std::vector<std::string>& of_model,
                                                           const std::vector<std::string>& of_file);

// Returns the error text for a weights file that would change a tensor which is fixed by model.file.
std::string differs_from_module_clause(const std::string& tensor);

}  // namespace gossamer
