#include "core/cohort/client_sizes.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

namespace gossamer {
namespace {

struct SavedSize {
  ClientId client;
  std::int64_t examples;
};

}  // namespace

std::int64_t ClientSizes::note(ClientId client, double examples) {
  const std::int64_t size = std::max<std::int64_t>(1, std::llround(examples));
  sum_ += static_cast<double>(size - std::exchange(examples_[client], size));
  return size;
}

std::int64_t ClientSizes::of(ClientId client) const {
  const auto found = examples_.find(client);
  return found == examples_.end() ? 0 : found->second;
}

double ClientSizes::mean() const noexcept {
  return examples_.empty() ? 0 : sum_ / static_cast<double>(examples_.size());
}

void ClientSizes::save(CheckpointWriter& writer, const char* section) const {
  if (examples_.empty()) return;
  std::vector<SavedSize> saved;
  saved.reserve(examples_.size());
  for (const auto& [client, examples] : examples_) saved.push_back({client, examples});
  writer.add_text(section, {reinterpret_cast<const char*>(saved.data()), saved.size() * sizeof(SavedSize)});
}

void ClientSizes::restore(const CheckpointReader& reader, const char* section) {
  *this = {};
  if (!reader.has(section)) return;
  for (const auto& [client, examples] : reader.array<SavedSize>(section))
    note(client, static_cast<double>(examples));
}

}  // namespace gossamer
