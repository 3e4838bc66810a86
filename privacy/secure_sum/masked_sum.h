#pragma once

#include <optional>
#include <utility>

#include "privacy/secure_sum/messages.h"

namespace gossamer::secure_sum {

// Adds masked vectors as they arrive, and keeps none of them.
class MaskedSum {
 public:
  explicit MaskedSum(const Context& context);

  void expect_model(const Digest& model) noexcept { model_ = model; }
  // Returns the expected model's digest. Throws std::bad_optional_access before expect_model().
  const Digest& model() const { return model_.value(); }

  // Adds the end of an answer: the model's digest and the packed vector. A fault changes nothing.
  std::optional<Fault> add(Cursor in);
  // Returns the sum. Call once, after the last add().
  Residues take_sum() noexcept { return std::move(sum_); }
  bool operator==(const MaskedSum&) const = default;

 private:
  Shape shape_;
  Residues sum_;
  std::optional<Digest> model_;
};

// Throws ConfigError unless the context has this scheme, and a roster is there exactly if it is signed.
void check_server_setup(const Context& context, Scheme scheme, const Roster* roster);

}  // namespace gossamer::secure_sum
