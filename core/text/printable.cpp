#include "core/text/printable.h"

#include "core/text/plain_text.h"

namespace gossamer {
namespace {

// Returns the length in bytes of the text's first UTF-8 character, or 0 if it is invalid.
std::size_t first_character_length(std::string_view text) {
  constexpr std::size_t kLongestLetter = 4;
  for (std::size_t length = 1; length <= kLongestLetter && length <= text.size(); ++length) {
    if (is_utf8(text.substr(0, length))) return length;
  }
  return 0;
}

std::string escape_of_byte(unsigned char byte) {
  if (byte == '\n') return "\\n";
  if (byte == '\r') return "\\r";
  if (byte == '\t') return "\\t";
  constexpr std::string_view kHex = "0123456789abcdef";
  return {'\\', 'x', kHex[byte / 16], kHex[byte % 16]};
}

}  // namespace

std::size_t control_length(std::string_view text) noexcept {
  const auto is_within = [&](std::size_t at, int least, int most) {
    return at < text.size() && static_cast<unsigned char>(text[at]) >= least &&
           static_cast<unsigned char>(text[at]) <= most;
  };
  if (is_within(0, 0, 0x1F) || text.starts_with('\x7F')) return 1;
  if (text.starts_with('\xC2') && is_within(1, 0x80, 0x9F)) return 2;      // U+0080 to U+009F
  if (text.starts_with("\xE2\x80") && is_within(2, 0xA8, 0xAE)) return 3;  // U+2028 to U+202E
  if (text.starts_with("\xE2\x81") && is_within(2, 0xA6, 0xA9)) return 3;  // U+2066 to U+2069
  return 0;
}

std::string printable(std::string_view text) {
  std::string shown;
  shown.reserve(text.size());
  while (!text.empty()) {
    // A control character's later bytes are invalid UTF-8 on their own, so they are escaped too.
    const std::size_t length = control_length(text) > 0 ? 0 : first_character_length(text);
    if (length == 0) {
      shown += escape_of_byte(static_cast<unsigned char>(text.front()));
    } else {
      shown += text.substr(0, length);
    }
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return shown;
}

}  // namespace gossamer
