#include "server/sums/used_digests.h"

#include <algorithm>
#include <cmath>
#include <string>

namespace gossamer {
namespace {

constexpr const char* kDigestsSection = "sum digests";
constexpr std::ptrdiff_t kKeptDigests = 256;  // clients keep 64

// `number` chooses a parameter that travels, and moves it towards zero by 1 to 256 `units` of its last place.
UsedDigests::Model nudged(const Parameters& model, std::uint64_t number, float units) {
  std::vector<const TensorSpec*> tensors;
  for (const TensorSpec& tensor : model.layout->tensors()) {
    if (tensor.role == TensorRole::parameter && tensor.travels() && tensor.size > 0)
      tensors.push_back(&tensor);
  }
  auto copy = std::make_shared<Parameters>(model);
  if (tensors.empty()) return copy;
  const TensorSpec& tensor = **std::ranges::max_element(tensors, {}, &TensorSpec::size);
  float& value = copy->values[tensor.offset + number % tensor.size];
  const float last_place = std::max(std::abs(value), 0x1p-10F) * 0x1p-23F;
  value -= std::copysign(last_place * units * static_cast<float>(1 + number / tensor.size % 256), value);
  return copy;
}

}  // namespace

void UsedDigests::open_round(Round round) {
  round_ = round;
  if (std::ssize(uses_) > kKeptDigests) uses_.erase(uses_.begin(), uses_.end() - kKeptDigests);
}

void UsedDigests::add(const secure_sum::Digest& digest) { uses_.push_back({round_, digest}); }

bool UsedDigests::has(const secure_sum::Digest& digest) {
  const bool found = std::ranges::find(uses_, digest, &Use::digest) != uses_.end();
  if (found) add(digest);
  return found;
}

secure_sum::Digest UsedDigests::add_fresh(const Model& model, std::uint64_t salt,
                                          const std::function<secure_sum::Digest(const Model&)>& encode) {
  constexpr std::uint64_t kMostTries = 64;
  constexpr float kMostUnits = 0x1p24F;
  const secure_sum::Digest first = encode(model);
  secure_sum::Digest digest = first;
  float units = 1;
  for (std::uint64_t tries = 0; tries < kMostTries && has(digest); ++tries) {
    digest = encode(nudged(*model, salt + tries, units));
    if (digest == first) units = std::min(4 * units, kMostUnits);  // compression.down has rounded it away
  }
  add(digest);
  return digest;
}

void UsedDigests::save(CheckpointWriter& writer, Round version) const {
  const auto count = std::ranges::count_if(uses_, [&](const Use& use) { return use.round <= version; });
  const auto bytes = std::as_bytes(std::span(uses_).first(static_cast<std::size_t>(count)));
  writer.add_text(kDigestsSection, std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
}

void UsedDigests::restore(const CheckpointReader& reader) {
  const auto uses = reader.array<Use>(kDigestsSection);
  uses_.assign(uses.begin(), uses.end());
}

}  // namespace gossamer
