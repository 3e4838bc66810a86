#include "core/text/plain_text.h"

#include <iconv.h>
#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/settings/pasted_text.h"

namespace gossamer {
namespace {

const utf8proc_uint8_t* unsigned_bytes(std::string_view text) {
  return reinterpret_cast<const utf8proc_uint8_t*>(text.data());
}

std::string from_utf16(std::string_view bytes, bool big_endian) {
  const std::unique_ptr<void, int (*)(iconv_t)> decoder(
      iconv_open("UTF-8", big_endian ? "UTF-16BE" : "UTF-16LE"), iconv_close);
  if (reinterpret_cast<std::intptr_t>(decoder.get()) == -1)
    throw FileError("this system cannot read UTF-16; save the file as UTF-8");
  std::string text;
  std::array<char, 4096> piece{};
  char* in = const_cast<char*>(bytes.data());
  for (std::size_t left = bytes.size(); left >= 2;) {
    char* out = piece.data();
    std::size_t room = piece.size();
    iconv(decoder.get(), &in, &left, &out, &room);
    text.append(piece.data(), out);
    if (out > piece.data()) continue;
    text += "\uFFFD";  // half of a surrogate pair
    in += 2;
    left -= 2;
  }
  return text;
}

// Converts carriage returns to newlines if the text has no newline.
std::string_view with_cr_as_newline(std::string_view text, std::string& converted) {
  if (text.contains('\n') || !text.contains('\r')) return text;
  std::string lines(text);
  std::ranges::replace(lines, '\r', '\n');
  converted = std::move(lines);
  return converted;
}

// Composes as Unicode's NFC does, but decomposes nothing first: that would turn a Greek question mark into a
// semicolon, which separates fields. Words in a legacy code page keep their bytes.
std::string_view with_composed_letters(std::string_view text, std::string& converted) {
  const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  std::string whole;
  std::vector<utf8proc_int32_t> codes;
  const char* copied = text.begin();
  for (const char* end = copied; (end = std::find_if_not(end, text.end(), is_ascii)) != text.end();) {
    const char* const begin = end == text.begin() ? end : end - 1;  // the letter before may get an accent
    end = std::find_if(end, text.end(), is_ascii);
    const std::string_view word(begin, end);
    codes.resize(word.size() + 1);
    const auto count = utf8proc_decompose(unsigned_bytes(word), std::ssize(word), codes.data(),
                                          std::ssize(codes), UTF8PROC_STABLE);
    if (count < 0) continue;
    const auto length = utf8proc_reencode(codes.data(), count,
                                          static_cast<utf8proc_option_t>(UTF8PROC_COMPOSE | UTF8PROC_STABLE));
    const std::string_view composed(reinterpret_cast<const char*>(codes.data()),
                                    static_cast<std::size_t>(length));
    if (composed == word) continue;
    whole.append(copied, begin).append(composed);
    copied = end;
  }
  if (whole.empty()) return text;
  converted = std::move(whole.append(copied, text.end()));
  return converted;
}

// Replaces no-break spaces, as from web pages and word processors, with plain spaces.
std::string_view with_plain_blanks(std::string_view text, std::string& converted) {
  constexpr std::string_view kNoBreak = "\xC2\xA0";
  std::size_t found = text.find(kNoBreak);
  if (found == std::string_view::npos) return text;
  std::string plain;
  plain.reserve(text.size());
  for (; found != std::string_view::npos; found = text.find(kNoBreak)) {
    plain.append(text.substr(0, found)) += ' ';
    text.remove_prefix(found + kNoBreak.size());
  }
  plain.append(text);
  converted = std::move(plain);
  return converted;
}

// Converts the full-width letters and digits of Chinese, Japanese and Korean keyboards to ASCII. A full-width
// comma stays, since it separates no fields.
std::string_view without_full_width_letters(std::string_view text, std::string& converted) {
  constexpr std::string_view kFirst = "\xEF\xBC", kSecond = "\xEF\xBD";
  if (!text.contains(kFirst) && !text.contains(kSecond)) return text;
  std::string narrow;
  narrow.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    const bool first = text.substr(at, 2) == kFirst, second = text.substr(at, 2) == kSecond;
    if ((first || second) && at + 2 < text.size()) {
      const int ascii =
          (static_cast<unsigned char>(text[at + 2]) & 0x3F) + (first ? 0x20 : 0x60);  // U+FF01 is !
      const auto letter = static_cast<char>(ascii);
      const bool in_number = letter == '.' || letter == '-';
      if (ascii < 0x7F && (in_number || std::isalnum(static_cast<unsigned char>(letter)) != 0)) {
        narrow += letter;
        at += 2;
        continue;
      }
    }
    narrow += text[at];
  }
  converted = std::move(narrow);
  return converted;
}

// Removes byte order marks inside the text, as left by concatenating files.
std::string_view without_inner_boms(std::string_view text, std::string& converted) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  if (!text.contains(kMark)) return text;
  std::string plain;
  plain.reserve(text.size());
  for (std::size_t found = 0; (found = text.find(kMark)) != std::string_view::npos;) {
    const bool begins_line = found > 0 && text[found - 1] == '\n';
    plain.append(text.substr(0, begins_line ? found : found + kMark.size()));
    text.remove_prefix(found + kMark.size());
  }
  converted = std::move(plain.append(text));
  return converted;
}

std::string_view decoded_by_bom(std::string_view bytes, std::string& converted) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF", kLittle = "\xFF\xFE", kBig = "\xFE\xFF";
  if (bytes.starts_with(kMark)) return with_cr_as_newline(bytes.substr(kMark.size()), converted);
  if (!bytes.starts_with(kLittle) && !bytes.starts_with(kBig)) return with_cr_as_newline(bytes, converted);
  converted = from_utf16(bytes.substr(2), bytes.starts_with(kBig));
  return with_cr_as_newline(converted, converted);
}

}  // namespace

std::string utf8_of(char32_t code) {
  const auto point = static_cast<utf8proc_int32_t>(code);
  std::array<utf8proc_uint8_t, 4> bytes{};
  const auto length = utf8proc_encode_char(utf8proc_codepoint_valid(point) ? point : 0xFFFD, bytes.data());
  return {bytes.begin(), bytes.begin() + length};
}

bool is_utf8(std::string_view text) noexcept {
  for (utf8proc_int32_t code = 0; !text.empty();) {
    const auto length = utf8proc_iterate(unsigned_bytes(text), std::ssize(text), &code);
    if (length < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(length));
  }
  return true;
}

std::string composed_text(std::string_view text) {
  std::string converted;
  return std::string(with_composed_letters(text, converted));
}

std::string decoded_text(std::string_view bytes) {
  std::string converted;
  return std::string(without_inner_boms(decoded_by_bom(bytes, converted), converted));
}

std::string_view plain_view(std::string_view bytes, std::string& converted) {
  const std::string_view text =
      with_composed_letters(without_inner_boms(decoded_by_bom(bytes, converted), converted), converted);
  return without_full_width_letters(with_plain_blanks(text, converted), converted);
}

std::string plain_text(std::string bytes) {
  std::string converted;
  const std::string_view text = plain_view(bytes, converted);
  if (text.data() == converted.data()) return converted;
  return bytes.erase(0, bytes.size() - text.size());
}

std::string pasted_text(std::string bytes) {
  const std::string text = plain_text(std::move(bytes));
  std::string plain;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const std::string_view letter = std::string_view(text).substr(at, 3);
    const auto is_within = [&](std::string_view first, std::string_view last) {
      return letter >= first && letter <= last;
    };
    const bool is_blank = is_within("\u2000", "\u200A") || letter == "\u202F" || letter == "\u3000";
    const bool is_invisible = is_within("\u200B", "\u200F") || letter == "\u2060" || letter == "\uFEFF";
    if (!is_invisible) plain += is_blank ? ' ' : text[at];
    if (is_blank || is_invisible) at += 2;
  }
  return plain;
}

}  // namespace gossamer
