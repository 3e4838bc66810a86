#include "server/sums/used_digests.h"

#include <algorithm>
#include <cmath>
#include <string>

namespace gossamer {
namespace {

constexpr const char* kDigestsSection = "sum digests";
constexpr std::size_t kKeptDigests = 256;  // more than the 64 that clients remember

// Copies the model, and moves one sent parameter, chosen by `number`, towards zero by 1 to 256 times `units`
// in its last place.
UsedDigests::Model perturbed_model(const Parameters& model, std::uint64_t number, float units) {
  std::vector<const TensorSpec*> tensors;
  for (const TensorSpec& tensor : model.layout->tensors()) {
    if (tensor.role == TensorRole::parameter && tensor.travels() && tensor.size > 0)
      tensors.push_back(&tensor);
  }
  auto copy = std::make_shared<Parameters>(model);
  if (tensors.empty()) return copy;
  const TensorSpec& tensor = **std::ranges::max_element(tensors, {}, &TensorSpec::size);
  float& value = copy->values[tensor.offset + number % tensor.size];
  const float share =
      std::min(0x1p-23F * units * static_cast<float>(1 + number / tensor.size % 256), 0x1p-5F);
  value -= std::copysign(share * std::max(std::abs(value), 0x1p-10F), value);
  return copy;
}

}  // namespace

void UsedDigests::open_round(Round round) {
  round_ = round;
  if (uses_.size() <= 2 * kKeptDigests) return;
  std::vector<DigestUse> kept;
  for (auto use = uses_.rbegin(); use != uses_.rend() && kept.size() < kKeptDigests; ++use) {
    if (!std::ranges::contains(kept, use->digest, &DigestUse::digest)) kept.push_back(*use);
  }
  uses_.assign(kept.rbegin(), kept.rend());
}

void UsedDigests::add(const secure_sum::Digest& digest) { uses_.push_back({round_, digest}); }

bool UsedDigests::has(const secure_sum::Digest& digest) {
  const bool found = std::ranges::contains(uses_, digest, &DigestUse::digest);
  if (found) add(digest);
  return found;
}

secure_sum::Digest UsedDigests::add_unused_digest(
    const Model& model, std::uint64_t salt, const std::function<secure_sum::Digest(const Model&)>& encode) {
  constexpr std::uint64_t kMostTries = 48, kFinestTries = 16;
  const secure_sum::Digest first = encode(model);
  secure_sum::Digest digest = first;
  float units = 1;
  for (std::uint64_t tries = 0; tries < kMostTries && has(digest); ++tries) {
    digest = encode(perturbed_model(*model, salt + tries, units));
    // Perturb more if the change had no effect, as when compression.down rounds it away.
    if (digest == first || tries >= kFinestTries) units *= 4;
  }
  add(digest);
  return digest;
}

void UsedDigests::save(CheckpointWriter& writer, Round version) const {
  const auto count = std::ranges::count_if(uses_, [&](const DigestUse& use) { return use.round <= version; });
  const auto bytes = std::as_bytes(std::span(uses_).first(static_cast<std::size_t>(count)));
  writer.add_text(kDigestsSection, std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
}

void UsedDigests::restore(const CheckpointReader& reader) {
  const auto uses = reader.array<DigestUse>(kDigestsSection);
  uses_.assign(uses.begin(), uses.end());
}

}  // namespace gossamer
