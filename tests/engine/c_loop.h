#pragma once

#include <gmock/gmock.h>
#include <gossamer.h>

#include <array>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

namespace gossamer {

// Settings that are separated by spaces, as gossamer.h takes them.
class Settings {
 public:
  explicit Settings(const std::string& line) {
    std::istringstream words(line);
    for (std::string word; words >> word;) words_.push_back(word);
    for (const std::string& word : words_) texts_.push_back(word.c_str());
  }
  const char* const* data() const { return texts_.data(); }
  std::size_t size() const { return texts_.size(); }

 private:
  std::vector<std::string> words_;
  std::vector<const char*> texts_;
};

inline void expect_error(gossamer_status got, gossamer_status status, const std::string& line) {
  EXPECT_EQ(got, status);
  EXPECT_THAT(gossamer_last_error(), testing::HasSubstr(line));
}

inline void require_ok(gossamer_status status) {
  if (status != GOSSAMER_OK) throw std::runtime_error(gossamer_last_error());
}

// A handle with a model of two floats, and of `base` as a frozen tensor unless that is empty.
class TestLoop {
 public:
  TestLoop(decltype(gossamer_join)* open, const std::string& line, std::uint32_t flags = 0) {
    const Settings settings("client.server_timeout_s=200 " + line);
    gossamer_handle* opened = nullptr;
    require_ok(open(settings.data(), settings.size(), flags, &opened));
    handle_.reset(opened);
  }

  gossamer_handle* handle() const { return handle_.get(); }
  void close() { handle_.reset(); }

  // Loads the request's model, if it has one.
  const gossamer_request& next(std::int32_t timeout_ms = -1) {
    require_ok(gossamer_next(handle(), timeout_ms, &request_));
    if (request_->task != GOSSAMER_DECLARE && request_->tensor_count > 0)
      require_ok(gossamer_load(handle(), request_->id, tensors().data(), 1));
    return *request_;
  }

  const gossamer_request& expect(gossamer_task task) {
    if (next().task != task) throw std::runtime_error("task " + std::to_string(request_->task));
    return *request_;
  }

  gossamer_status try_answer(gossamer_result result = {}) {
    const auto all = tensors();
    if (result.size == 0) result.size = sizeof result;
    result.tensors = all.data();
    result.tensor_count = request_->task == GOSSAMER_DECLARE && !base.empty() ? 2 : 1;
    return gossamer_answer(handle(), request_->id, &result);
  }
  void answer(const gossamer_result& result = {}) { require_ok(try_answer(result)); }

  gossamer_status try_declare(std::int64_t examples = 1) {
    expect(GOSSAMER_DECLARE);
    return try_answer({.examples = examples});
  }

  std::string state() const { return {static_cast<const char*>(request_->state), request_->state_size}; }

  std::array<float, 2> values{10, 20};
  std::vector<float> base;
  const char* base_name = "base";

 private:
  std::array<gossamer_tensor, 2> tensors() {
    extents_ = {2, std::ssize(base)};
    return {{{"w", GOSSAMER_F32, GOSSAMER_PARAMETER, 1, &extents_[0], values.data()},
             {base_name, GOSSAMER_F32, GOSSAMER_FROZEN, 1, &extents_[1], base.data()}}};
  }

  std::unique_ptr<gossamer_handle, decltype(&gossamer_close)> handle_{nullptr, gossamer_close};
  const gossamer_request* request_ = nullptr;
  std::array<std::int64_t, 2> extents_{};
};

}  // namespace gossamer
