#pragma once

#include <exception>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/c/role.h"

namespace gossamer {

// The calls of gossamer.h on one handle, with exceptions. It checks their order and their arguments; any
// other exception than a CallError is final.
class LoopHandle {
 public:
  explicit LoopHandle(std::unique_ptr<LoopRole> role) : role_(std::move(role)) {}

  const gossamer_request& next(std::int32_t timeout_ms);
  void load(std::uint64_t request, LoopTensors tensors);
  void answer(std::uint64_t request, const gossamer_result& result);
  void fail(std::uint64_t request, const std::string& reason);
  bool called_off(std::uint64_t request);
  const char* setting(const std::string& key);

 private:
  template <class Step>
  auto or_end(Step step);
  void require_last(std::uint64_t request) const;
  void require_open(std::uint64_t request) const;
  void answer_training(const gossamer_result& result, LoopTensors tensors);

  std::unique_ptr<LoopRole> role_;
  LoopRequest last_;
  gossamer_request shown_{};  // `last_` for the caller
  std::vector<gossamer_tensor> views_;
  bool is_open_ = false;    // `last_` waits for its answer
  bool is_loaded_ = false;  // its model
  bool knows_run_ = false;
  std::int64_t declared_examples_ = 0;
  std::exception_ptr end_;
  std::set<std::string> settings_;  // the texts that the caller may still hold
};

// Throws CallError if the array is null but not empty.
template <class Element>
std::span<const Element> array_of(const Element* first, std::size_t count, const char* name) {
  if (first == nullptr && count > 0) throw CallError(GOSSAMER_ERROR_CALL, std::string(name) + " is null");
  return {first, count};
}

}  // namespace gossamer
