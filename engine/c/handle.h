#pragma once

#include <exception>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/c/results.h"

namespace gossamer {

// Implements the calls of gossamer.h on one handle, and checks their order. Reports errors as exceptions; any
// exception but CallError ends the handle.
class LoopHandle {
 public:
  explicit LoopHandle(std::unique_ptr<LoopRole> role) : role_(std::move(role)) {}

  void batch(Batching batching);
  void use_strategy(std::uint32_t parts, LoopTensors extras) { role_->use_strategy(parts, extras); }
  void use_questions();
  const gossamer_request& next(std::int32_t timeout_ms);
  void load(std::uint64_t id, LoopTensors tensors);
  void answer(std::uint64_t id, const gossamer_result* given);
  void copy_vector(std::uint64_t id, std::int64_t index, std::span<float> values);
  void decide(std::uint64_t id, const gossamer_decision& decision);
  void reply(std::uint64_t id, std::span<const std::byte> answer);
  void fail(std::uint64_t id, const std::string& reason);
  // Answers a request without an update. `answer` must hold a Skip.
  void skip(std::uint64_t id, LoopAnswer answer);
  bool called_off(std::uint64_t id);
  void stop();
  const std::string& next_client_state(ClientId& client);
  int descriptor() const;
  const char* setting(const std::string& key);

 private:
  struct HeldRequest {
    LoopRequest request;
    bool is_loaded = false;
    gossamer_lots lots{};  // the loop's copy of request.lots
  };

  template <class Step>
  auto run_and_keep_fatal_error(Step step);
  void release_last_request();
  void fill_c_request(LoopRequest request);
  void require_known_request(std::uint64_t id) const;
  HeldRequest& find_open_request(std::uint64_t id);
  const LoopRequest& strategy_request(std::uint64_t id);

  std::unique_ptr<LoopRole> role_;
  // The unanswered requests by id, plus the last request if it needs no answer.
  std::map<std::uint64_t, HeldRequest> held_;
  gossamer_request shown_{};  // the last request; it points into the views, strings and mask below
  std::vector<gossamer_tensor> views_, views_with_extras_;
  std::string text_, state_, folder_, work_settings_;
  std::shared_ptr<const Mask> mask_;
  ZeroUpdateWarner zero_updates_;
  bool knows_run_ = false;
  bool is_stopped_ = false;
  std::exception_ptr end_;
  std::set<std::string> settings_;  // values from setting(), whose pointers the caller may still hold
};

}  // namespace gossamer
