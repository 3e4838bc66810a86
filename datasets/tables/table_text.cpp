#include "datasets/tables/table_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "core/text/parsing.h"

namespace gossamer {
namespace {

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\r'; }

// Returns whether the line has the character outside of quotes.
bool has_unquoted(std::string_view line, char wanted) {
  bool quoted = false;
  for (const char c : line) {
    if (c == '"') quoted = !quoted;
    if (c == wanted && !quoted) return true;
  }
  return false;
}

// Returns the separator that a spreadsheet's line "sep=;" declares; '\0' for any other line.
char declared_separator(std::string_view line) {
  constexpr std::string_view kNote = "sep=";
  const bool is_note =
      line.size() == kNote.size() + 1 && (line.starts_with(kNote) || line.starts_with("SEP="));
  return is_note ? line.back() : '\0';
}

std::size_t count_words(std::string_view line) {
  std::size_t words = 0;
  for (bool inside = false; const char c : line) {
    words += !is_blank(c) && !inside ? 1 : 0;
    inside = !is_blank(c);
  }
  return words;
}

// Infers the separator; the first line may be a title without one. Blanks win over commas, which are then
// decimal marks, if the second line has digits and as many words as the first, or one more (R's row names).
char infer_separator(std::string_view text) {
  constexpr int kLines = 10;
  std::size_t words = 0;  // words in the first line
  for (int lines = 0; !text.empty() && lines < kLines;) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = trimmed(text.substr(0, end));
    if (!line.empty() && line.front() != '#') {
      if (const char noted = declared_separator(line); noted != '\0') return noted;
      for (const char separator : {';', '\t'}) {
        if (has_unquoted(line, separator)) return separator;
      }
      const std::size_t here = count_words(line);
      const bool has_digit = line.find_first_of("0123456789") != std::string_view::npos;
      if (lines == 1 && words > 1 && has_digit && (here == words || here == words + 1)) return ' ';
      if (has_unquoted(line, ',')) return ',';
      if (lines == 0) words = here;
      ++lines;
    }
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words > 1 ? ' ' : ',';
}

bool may_be_thousands_separator(std::string_view number, std::size_t mark) {
  const std::size_t sign = number[0] == '-' ? 1 : 0;
  const std::string_view before = number.substr(sign, mark - sign);
  return number.size() == mark + 4 && !before.empty() && before.size() <= 3 && before[0] != '0';
}

}  // namespace

TableText::TableText(std::string_view text) : text_(text), separator_(infer_separator(text)) {}

bool TableText::next(Row& row) {
  while (at_ < text_.size()) {
    unquoted_.clear();
    row.fields.clear();
    row.line = line_;
    row.offset = at_;
    for (bool ends = false; !ends;) row.fields.push_back(take_field(ends));
    if (std::ranges::any_of(row.fields, [](std::string_view field) { return !field.empty(); })) return true;
    if (!keeps_empty_rows_) continue;
    const bool has_fields = row.fields.size() > 1 || text_.substr(row.offset).starts_with('"');
    if (has_fields ||
        (keeps_empty_lines_ && text_.find_first_not_of(" \t\r\n", at_) != std::string_view::npos))
      return true;
  }
  return false;
}

std::int64_t TableText::skip_title() {
  constexpr int kMostLines = 10;
  const auto filled = [](const std::vector<std::string_view>& fields) {
    return std::ranges::count_if(fields, [](std::string_view field) { return !field.empty(); });
  };
  const auto has_number = [this](const std::vector<std::string_view>& fields) {
    return std::ranges::any_of(fields, [this](std::string_view field) { return number(field).has_value(); });
  };
  const std::int64_t first = line_;
  for (int skipped = 0; skipped < kMostLines; ++skipped) {
    TableText ahead(*this);
    Row row;
    if (!ahead.next(row) || has_number(row.fields)) break;
    const auto here = filled(row.fields);
    const bool is_title = here == 1 && !row.fields.front().empty();
    bool more = ahead.next(row);
    for (int lines = 0; is_title && more && filled(row.fields) == 1 && lines < kMostLines; ++lines)
      more = ahead.next(row);
    if (!more || here >= filled(row.fields)) break;
    // Skips a line of group names only if column names follow it, and then numbers.
    if (!is_title && (has_number(row.fields) || !ahead.next(row) || !has_number(row.fields))) break;
    next(row);
  }
  return line_ - first;
}

std::string_view TableText::take_field(bool& ends) {
  const auto at_end = [&] { return at_ >= text_.size() || text_[at_] == '\n'; };
  while (!at_end() && is_blank(text_[at_]) && text_[at_] != separator_) ++at_;
  if (separator_ == ' ') {
    while (!at_end() && is_blank(text_[at_])) ++at_;
  }
  std::string_view field;
  if (!at_end() && text_[at_] == '"') {
    const std::size_t begin = ++at_;
    bool doubled = false;
    for (; at_ < text_.size(); ++at_) {
      if (text_[at_] == '\n') ++line_;
      if (text_[at_] != '"') continue;
      if (at_ + 1 >= text_.size() || text_[at_ + 1] != '"') break;
      doubled = true;
      ++at_;
    }
    field = text_.substr(begin, at_ - begin);
    at_ = std::min(at_ + 1, text_.size());
    if (doubled) {
      std::string& plain = unquoted_.emplace_back();
      for (std::size_t i = 0; i < field.size(); i += field.substr(i, 2) == "\"\"" ? 2 : 1) plain += field[i];
      field = plain;
    }
    while (!at_end() && text_[at_] != separator_) ++at_;
  } else {
    const std::size_t begin = at_;
    const auto is_end = [separator = separator_](char c) { return c == separator || c == '\n'; };
    at_ = static_cast<std::size_t>(std::find_if(text_.begin() + begin, text_.end(), is_end) - text_.begin());
    field = text_.substr(begin, at_ - begin);
    while (!field.empty() && is_blank(field.back())) field.remove_suffix(1);
  }
  if (separator_ == ' ') {
    while (!at_end() && is_blank(text_[at_])) ++at_;
    ends = at_end();
  } else {
    ends = at_end();
    if (!ends) ++at_;
  }
  if (ends && at_ < text_.size()) {
    ++at_;
    ++line_;
  }
  return field;
}

std::optional<double> TableText::number(std::string_view field) const {
  if (field.starts_with('+')) field.remove_prefix(1);
  std::string with_point;
  if (separator_ != ',' && std::ranges::count(field, ',') == 1 && !field.contains('.')) {
    with_point = field;
    std::ranges::replace(with_point, ',', '.');
    field = with_point;
  }
  double value = 0;
  const auto [end, status] = std::from_chars(field.data(), field.data() + field.size(), value);
  if (field.empty() || end != field.data() + field.size()) return std::nullopt;
  // An underflow counts as zero; an overflow is not a usable number.
  if (status == std::errc::result_out_of_range) {
    const bool tiny = field.contains("e-") || field.contains("E-");
    return tiny ? std::optional(0.0) : std::nullopt;
  }
  return status == std::errc{} ? std::optional(value) : std::nullopt;
}

std::optional<std::string> DecimalMarks::note(std::string_view number) {
  const std::size_t mark = number.find_first_of(".,");
  if (mark == std::string_view::npos || number.size() == 1) return std::nullopt;
  const bool comma = number[mark] == ',';
  std::string& first = comma ? comma_ : point_;
  if (first.empty()) first = number;
  are_decimal_ = are_decimal_ || (comma && !may_be_thousands_separator(number, mark));
  const std::string& other = comma ? point_ : comma_;
  return other.empty() ? std::nullopt : std::optional(other);
}

}  // namespace gossamer
