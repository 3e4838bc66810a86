#pragma once

#include <exception>
#include <optional>
#include <string>
#include <vector>

// Support for TorchScript files of a PyTorch that is newer than the linked libtorch. These functions are
// thread-safe and idempotent.
namespace gossamer {

// Registers the operators that libtorch lacks, with PyTorch's schemas, so PyTorch can load saved modules.
void supply_newer_operators();

// Registers a stub for an unknown operator, such as "aten::new_layer", so that a module can load which has it
// in a branch that it never takes. The stub takes any positional arguments, has a tensor result, and throws.
void add_operator_stub(const std::string& name);
std::vector<std::string> operator_stubs();

// Returns the error text "needs the operator ..., which libtorch ... lacks", with the remedy.
std::string lacks_operator_clause(const std::string& name);
// Returns the text of lacks_operator_clause() if `error` came from calling a stub.
std::optional<std::string> stub_error_clause(const std::exception& error);

}  // namespace gossamer
