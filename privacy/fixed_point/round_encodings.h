// The two kinds of RoundEncoding.
#pragma once

#include <algorithm>
#include <initializer_list>

#include "privacy/fixed_point/round_encoding.h"

namespace gossamer {

std::unique_ptr<RoundEncoding> make_bounded_round(const Options& options, const ParameterLayout& layout);
std::unique_ptr<RoundEncoding> make_noisy_round(const Options& options, const ParameterLayout& layout);

// For RoundEncoding::settings().
inline std::vector<std::byte> bytes_of_settings(std::initializer_list<std::uint64_t> counts,
                                                std::span<const double> numbers) {
  const auto first = std::as_bytes(std::span(counts)), second = std::as_bytes(numbers);
  std::vector<std::byte> bytes(first.size() + second.size());
  std::ranges::copy(second, std::ranges::copy(first, bytes.begin()).out);
  return bytes;
}

}  // namespace gossamer
