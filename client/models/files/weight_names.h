#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace gossamer {

// Returns, for each name of a model's tensors, its position among the names of a file. If they fit better so,
// the names count without the parts that torch.compile(), DistributedDataParallel and Opacus add, and without
// a prefix that all names of the file, or else all of the model, have.
std::vector<std::optional<std::size_t>> match_weight_names(const std::vector<std::string>& of_model,
                                                           const std::vector<std::string>& of_file);

// The refusal of a file that would change a tensor which every process takes from model.file.
std::string differs_from_module_clause(const std::string& tensor);

}  // namespace gossamer
