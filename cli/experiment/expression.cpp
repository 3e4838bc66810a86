#include "cli/experiment/expression.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>

#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

constexpr std::size_t kLongestExpression = 400;  // bounds the recursion
constexpr std::size_t kLongestValue = 4096;

// Returns the length of the identifier with which a text begins.
std::size_t identifier_length(std::string_view text) {
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
  if (text.empty() || !is_letter(text.front())) return 0;
  const auto end =
      std::ranges::find_if_not(text, [&](char c) { return is_letter(c) || (c >= '0' && c <= '9'); });
  return static_cast<std::size_t>(end - text.begin());
}

class Calculator {
 public:
  Calculator(std::string_view text, const VariableLookup& lookup)
      : whole_(text), rest_(text), lookup_(lookup) {}

  double value() {
    if (whole_.size() > kLongestExpression) refuse("the expression is too long");
    const double result = parse_sum();
    if (!trimmed(rest_).empty()) refuse("expected + - * / or // before " + std::string(trimmed(rest_)));
    if (!std::isfinite(result)) refuse("the result is not finite");
    return result;
  }

 private:
  [[noreturn]] void refuse(const std::string& reason) const {
    throw ConfigError("{" + std::string(whole_) + "}: " + reason);
  }

  bool consume_token(std::string_view sign) {
    rest_ = trimmed(rest_);
    if (!rest_.starts_with(sign)) return false;
    rest_.remove_prefix(sign.size());
    return true;
  }

  void expect_token(std::string_view sign) {
    if (!consume_token(sign)) refuse("expected " + std::string(sign));
  }

  double parse_sum() {
    for (double result = parse_product();;) {
      if (consume_token("+")) {
        result += parse_product();
      } else if (consume_token("-")) {
        result -= parse_product();
      } else {
        return result;
      }
    }
  }

  double parse_product() {
    for (double result = parse_factor();;) {
      if (consume_token("*")) {
        result *= parse_factor();
      } else if (consume_token("//")) {
        result = std::floor(result / parse_factor());
      } else if (consume_token("/")) {
        result /= parse_factor();
      } else {
        return result;
      }
    }
  }

  double parse_factor() {
    if (consume_token("-")) return -parse_factor();
    if (consume_token("(")) {
      const double result = parse_sum();
      expect_token(")");
      return result;
    }
    if (const std::size_t length = identifier_length(rest_); length > 0) {
      const std::string name(rest_.substr(0, length));
      rest_.remove_prefix(length);
      return parse_call_or_variable(name);
    }
    double result = 0;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), result);
    if (error != std::errc()) refuse("expected a number or a variable");
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return result;
  }

  double parse_call_or_variable(const std::string& name) {
    if ((name == "min" || name == "max") && consume_token("(")) {
      const double first = parse_sum();
      expect_token(",");
      const double second = parse_sum();
      expect_token(")");
      return name == "min" ? std::min(first, second) : std::max(first, second);
    }
    const std::string text = lookup_(name);
    const auto number = parse_number_or_percent(text);
    if (!number) refuse(name + " = " + text + ", which is not a number");
    return *number;
  }

  std::string_view whole_;
  std::string_view rest_;
  const VariableLookup& lookup_;
};

std::string evaluate_braces(std::string_view inside, const VariableLookup& lookup) {
  if (!inside.empty() && identifier_length(inside) == inside.size()) return lookup(std::string(inside));
  const double value = Calculator(inside, lookup).value();
  // Write whole numbers in full, since integer settings refuse 1e+05.
  if (value == std::floor(value) && std::abs(value) < 1e15)
    return std::to_string(static_cast<std::int64_t>(value));
  return shortest(value);
}

}  // namespace

std::string expand_braces(std::string_view text, const VariableLookup& lookup) {
  std::string result;
  for (std::size_t open = text.find('{'); open != std::string_view::npos; open = text.find('{')) {
    const std::size_t close = text.find('}', open);
    if (close == std::string_view::npos) throw ConfigError("a { lacks its }");
    result += text.substr(0, open);
    result += evaluate_braces(trimmed(text.substr(open + 1, close - open - 1)), lookup);
    if (result.size() > kLongestValue) throw ConfigError("the value is too long");
    text.remove_prefix(close + 1);
  }
  return result += text;
}

std::vector<std::string> names_in_braces(std::string_view text) {
  std::vector<std::string> names;
  for (bool inside = false; !text.empty();) {
    const std::size_t length = inside ? identifier_length(text) : 0;
    if (length > 0) names.emplace_back(text.substr(0, length));
    if (text.front() == '{' || text.front() == '}') inside = text.front() == '{';
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return names;
}

}  // namespace gossamer::experiment
