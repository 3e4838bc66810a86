#pragma once

#include <algorithm>
#include <cstring>
#include <utility>

#include "comms/codec.h"
#include "core/rng.h"

namespace gossamer {

// Different for different seeds, and no part of it like another.
inline SharedBytes random_bytes(std::size_t size, std::uint64_t seed) {
  std::uint64_t state = Rng(seed, Purpose::test).bits64();
  ByteBuffer bytes(size);
  std::byte* const first = bytes.data();
  for (std::size_t i = 0; i < size; i += sizeof(state)) {
    state = state * 6364136223846793005U + 1442695040888963407U;
    const std::uint64_t word = state;
    if (size - i >= sizeof(word)) {
      std::memcpy(first + i, &word, sizeof(word));  // a store; sanitizers intercept copies of unknown length
    } else {
      std::memcpy(first + i, &word, size - i);
    }
  }
  return SharedBytes::of(std::move(bytes));
}

inline bool equal(const SharedBytes& a, const SharedBytes& b) {
  return a.size() == b.size() &&
         (a.size() == 0 || std::memcmp(a.bytes.data(), b.bytes.data(), a.size()) == 0);
}

inline Frame update_frame(ClientId client, std::uint64_t sequence, SharedBytes payload) {
  UpdateInfo info;
  info.client = client;
  info.round = 1;
  info.sequence = sequence;
  info.weight = 1;
  const std::size_t elements = payload.size() / sizeof(float);
  return encode_update(1, {info, {elements, std::move(payload)}});
}

}  // namespace gossamer
