#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>

namespace gossamer {

// One site's value of a named metric. In an aggregator's note these follow the names and a zero byte.
struct SiteValue {
  std::uint32_t client = 0;
  std::uint8_t metric = 0;  // the index of its name in the note
  double value = 0;

  static constexpr std::size_t kBytes = 13;

  void append_to(std::string& note) const {
    note.append(reinterpret_cast<const char*>(&client), sizeof client);
    note += static_cast<char>(metric);
    note.append(reinterpret_cast<const char*>(&value), sizeof value);
  }
  // Reads a SiteValue from the front of `rest`, which must have at least kBytes, and advances `rest`.
  static SiteValue read_from(std::span<const std::byte>& rest) {
    SiteValue site;
    std::memcpy(&site.client, rest.data(), sizeof site.client);
    site.metric = std::to_integer<std::uint8_t>(rest[sizeof site.client]);
    std::memcpy(&site.value, rest.data() + sizeof site.client + 1, sizeof site.value);
    rest = rest.subspan(kBytes);
    return site;
  }
};

}  // namespace gossamer
