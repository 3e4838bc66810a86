#pragma once

#include <exception>
#include <optional>
#include <string>
#include <vector>

// Operators in TorchScript files of a PyTorch that is newer than the linked libtorch. Any thread may call
// these functions, any number of times.
namespace gossamer {

// Registers those that libtorch lacks, with PyTorch's schemas, so that PyTorch loads a saved module again.
void supply_newer_operators();

// Lets a module load that names the unknown operator, such as "aten::new_layer", in a branch that it does not
// take: the stub throws if it runs. It takes any positional arguments and returns a tensor.
void add_operator_stub(const std::string& name);
std::vector<std::string> operator_stubs();

// "needs the operator ..., which libtorch ... lacks", and the remedy.
std::string lacks_operator_clause(const std::string& name);
// That clause, if a pass of a module has failed with it.
std::optional<std::string> lacking_operator_in(const std::exception& error);

}  // namespace gossamer
