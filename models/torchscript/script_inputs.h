#pragma once

#include <ATen/core/Generator.h>
#include <ATen/core/function_schema.h>
#include <ATen/core/ivalue.h>

#include <cstdint>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// One way to turn a batch of features, which is one tensor, into the arguments of a module's forward().
class ScriptInputs {
 public:
  // Returns the conversions that model.arrays allows, the preferred one first. Throws ConfigError or
  // FileError if the examples have other inputs than forward().
  static std::vector<ScriptInputs> candidates(const Options& options, const ExampleShape& shape,
                                              const c10::FunctionSchema& forward);
  // Returns the candidate conversions for a module whose arguments are not known.
  static std::vector<ScriptInputs> candidates(const Options& options, const ExampleShape& shape);

  // Returns forward()'s arguments as new, writable tensors. Throws std::runtime_error for fractional tokens.
  std::vector<c10::IValue> arguments(const at::Tensor& features) const;
  // Return synthetic features for trial passes. Integer inputs are 0 or 1, which every vocabulary has.
  at::Tensor zeros(std::int64_t examples) const;
  at::Tensor random(std::int64_t examples, const at::Generator& generator) const;

  // Describes the arguments for messages: "[2, 9, 16]", or "[2, 5] integers and [2, 5] flags".
  std::string text(std::int64_t examples) const;
  bool has_integers() const;
  // Returns whether the arguments keep the shapes and types of their files, as far as these are known.
  bool is_unchanged() const noexcept { return is_unchanged_; }
  // Throws ConfigError if a setting would rescale values that the module gets as integers.
  void check_unscaled(const Options& options, const std::string& module) const;

 private:
  struct ArgumentForm {
    std::vector<std::int64_t> stored;  // the array's shape within the features
    std::vector<std::int64_t> given;   // the shape that the module gets
    bool moves_channels = false;       // the channels move to the last axis
    at::ScalarType type = at::kFloat;
    float factor = 1;  // undoes the division of bytes by 255

    bool operator==(const ArgumentForm&) const = default;
  };

  ScriptInputs(const ExampleShape& shape, std::vector<ArgumentForm> forms);
  static ArgumentForm stored_form(const InputArray& array);
  static std::vector<ArgumentForm> candidate_forms(const InputArray& array, const std::string& rule,
                                                   bool is_alone);

  std::vector<std::int64_t> features_;
  std::int64_t vocabulary_;          // vocabulary size for text; otherwise 0
  std::vector<ArgumentForm> forms_;  // one per argument of forward()
  bool is_unchanged_ = true;
};

}  // namespace gossamer
