#include "core/text/plain_text.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <string_view>
#include <utility>

#include "core/settings/pasted_text.h"

namespace gossamer {
namespace {

void append_utf8(std::string& text, std::uint32_t code) {
  const auto add = [&](std::uint32_t byte) { text += static_cast<char>(byte); };
  if (code < 0x80) {
    add(code);
  } else if (code < 0x800) {
    add(0xC0 | code >> 6U);
    add(0x80 | (code & 0x3FU));
  } else if (code < 0x10000) {
    add(0xE0 | code >> 12U);
    add(0x80 | (code >> 6U & 0x3FU));
    add(0x80 | (code & 0x3FU));
  } else {
    add(0xF0 | code >> 18U);
    add(0x80 | (code >> 12U & 0x3FU));
    add(0x80 | (code >> 6U & 0x3FU));
    add(0x80 | (code & 0x3FU));
  }
}

std::string from_utf16(std::string_view bytes, bool big_endian) {
  const auto unit = [&](std::size_t at) {
    const auto first = static_cast<unsigned char>(bytes[at]),
               second = static_cast<unsigned char>(bytes[at + 1]);
    return static_cast<std::uint32_t>(big_endian ? first << 8U | second : second << 8U | first);
  };
  constexpr std::uint32_t kNoCharacter = 0xFFFD;
  std::string text;
  text.reserve(bytes.size() / 2);
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t code = unit(at);
    if (code >= 0xD800 && code < 0xDC00 && at + 3 < bytes.size() && (unit(at + 2) & 0xFC00U) == 0xDC00) {
      code = 0x10000 + ((code - 0xD800) << 10U) + (unit(at + 2) - 0xDC00);
      at += 2;
    } else if (code >= 0xD800 && code < 0xE000) {
      code = kNoCharacter;
    }
    append_utf8(text, code);
  }
  return text;
}

// Converts carriage returns to newlines if the text has no newline.
std::string_view with_cr_as_newline(std::string_view text, std::string& converted) {
  if (text.find('\n') != std::string_view::npos || text.find('\r') == std::string_view::npos) return text;
  std::string lines(text);
  std::ranges::replace(lines, '\r', '\n');
  converted = std::move(lines);
  return converted;
}

// A combining accent, with pairs of letters: each base letter, followed by its accented form.
struct Accent {
  std::uint32_t mark;
  std::u16string_view letters;
};
constexpr std::array kAccents{
    Accent{0x300, u"AÀEÈIÌOÒUÙaàeèiìoòuù"},
    Accent{0x301, u"AÁEÉIÍOÓUÚYÝCĆLĹNŃRŔSŚZŹaáeéiíoóuúyýcćlĺnńrŕsśzź"},
    Accent{0x302, u"AÂEÊIÎOÔUÛaâeêiîoôuû"},
    Accent{0x303, u"AÃNÑOÕaãnñoõ"},
    Accent{0x306, u"AĂGĞUŬaăgğuŭИЙий"},
    Accent{0x307, u"EĖIİZŻeėzż"},
    Accent{0x308, u"AÄEËIÏOÖUÜYŸaäeëiïoöuüyÿЕЁеёІЇії"},
    Accent{0x30A, u"AÅUŮaåuů"},
    Accent{0x30B, u"OŐUŰoőuű"},
    Accent{0x30C, u"CČDĎEĚNŇRŘSŠTŤZŽcčdďeěnňrřsštťzž"},
    Accent{0x327, u"CÇSŞTŢcçsştţ"},
    Accent{0x328, u"AĄEĘIĮUŲaąeęiįuų"},
};

// Returns the code point of the text's last character if it has one or two bytes; otherwise 0.
std::uint32_t last_code_point(std::string_view text) {
  const auto byte = [&](std::size_t back) { return static_cast<unsigned char>(text[text.size() - back]); };
  if (!text.empty() && byte(1) < 0x80) return byte(1);
  const bool two = text.size() >= 2 && (byte(1) & 0xC0U) == 0x80 && (byte(2) & 0xE0U) == 0xC0;
  return two ? (byte(2) & 0x1FU) << 6U | (byte(1) & 0x3FU) : 0;
}

std::string_view with_composed_accents(std::string_view text, std::string& converted) {
  constexpr char kFirst = '\xCC';  // the first byte of the accents U+0300 to U+033F
  if (text.find(kFirst) == std::string_view::npos) return text;
  std::string whole;
  whole.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    const std::uint32_t second = at + 1 < text.size() ? static_cast<unsigned char>(text[at + 1]) : 0;
    const auto accent = std::ranges::find(kAccents, 0x300 + (second & 0x3FU), &Accent::mark);
    const std::uint32_t letter = last_code_point(whole);
    std::size_t pair = std::u16string_view::npos;
    if (text[at] == kFirst && (second & 0xC0U) == 0x80 && accent != kAccents.end()) {
      for (std::size_t i = 0; i < accent->letters.size(); i += 2)
        pair = accent->letters[i] == letter ? i : pair;
    }
    if (pair == std::u16string_view::npos) {
      whole += text[at];
      continue;
    }
    whole.resize(whole.size() - (letter < 0x80 ? 1 : 2));
    append_utf8(whole, accent->letters[pair + 1]);
    ++at;
  }
  converted = std::move(whole);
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
  if (text.find(kFirst) == std::string_view::npos && text.find(kSecond) == std::string_view::npos)
    return text;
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
  if (text.find(kMark) == std::string_view::npos) return text;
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

bool is_utf8(std::string_view text) noexcept {
  for (std::size_t at = 0; at < text.size();) {
    const auto first = static_cast<unsigned char>(text[at]);
    const std::size_t length = first < 0x80   ? 1
                               : first < 0xC2 ? 0
                               : first < 0xE0 ? 2
                               : first < 0xF0 ? 3
                               : first < 0xF5 ? 4
                                              : 0;
    if (length == 0 || length > text.size() - at) return false;
    for (std::size_t i = 1; i < length; ++i) {
      if ((static_cast<unsigned char>(text[at + i]) & 0xC0U) != 0x80) return false;
    }
    // Reject overlong forms, UTF-16 surrogates, and code points beyond U+10FFFF.
    const int second = length > 2 ? static_cast<unsigned char>(text[at + 1]) : 0;
    if ((first == 0xE0 && second < 0xA0) || (first == 0xED && second > 0x9F) ||
        (first == 0xF0 && second < 0x90) || (first == 0xF4 && second > 0x8F))
      return false;
    at += length;
  }
  return true;
}

std::string decoded_text(std::string_view bytes) {
  std::string converted;
  return std::string(without_inner_boms(decoded_by_bom(bytes, converted), converted));
}

std::string_view plain_view(std::string_view bytes, std::string& converted) {
  const std::string_view text =
      with_composed_accents(without_inner_boms(decoded_by_bom(bytes, converted), converted), converted);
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
