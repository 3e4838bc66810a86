#include "models/exported/exported_guards.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <functional>

#include "core/text/text.h"

namespace gossamer::exported {
namespace {

using Operation = double (*)(double, double);

template <class Functor>
double apply_functor(double a, double b) {
  return static_cast<double>(Functor()(a, b));
}

struct InfixOperator {
  std::string_view sign;
  int precedence;
  Operation operation;
};

constexpr int kComparison = 3, kPower = 6;
// Python's infix operators. Each comes before those that are its prefixes, so "<=" before "<".
constexpr InfixOperator kInfixes[] = {{"or", 1, apply_functor<std::logical_or<>>},
                                      {"and", 2, apply_functor<std::logical_and<>>},
                                      {"==", kComparison, apply_functor<std::equal_to<>>},
                                      {"!=", kComparison, apply_functor<std::not_equal_to<>>},
                                      {"<=", kComparison, apply_functor<std::less_equal<>>},
                                      {">=", kComparison, apply_functor<std::greater_equal<>>},
                                      {"<", kComparison, apply_functor<std::less<>>},
                                      {">", kComparison, apply_functor<std::greater<>>},
                                      {"+", 4, apply_functor<std::plus<>>},
                                      {"-", 4, apply_functor<std::minus<>>},
                                      {"**", kPower, [](double a, double b) { return std::pow(a, b); }},
                                      {"*", 5, apply_functor<std::multiplies<>>},
                                      {"//", 5, [](double a, double b) { return std::floor(a / b); }},
                                      {"/", 5, apply_functor<std::divides<>>},
                                      {"%", 5, [](double a, double b) { return a - b * std::floor(a / b); }}};

// The functions in guards, each as a binary operation op: f(a, b) is op(op(a, a), b), and f(a) is op(a, a).
constexpr std::pair<std::string_view, Operation> kGuardFunctions[] = {
    {"(", [](double a, double) { return a; }},
    {"float(", [](double a, double) { return a; }},
    {"ceil(", [](double a, double) { return std::ceil(a); }},
    {"floor(", [](double a, double) { return std::floor(a); }},
    {"trunc(", [](double a, double) { return std::trunc(a); }},
    {"abs(", [](double a, double) { return std::abs(a); }},
    {"max(", [](double a, double b) { return std::max(a, b); }},
    {"min(", [](double a, double b) { return std::min(a, b); }}};

class GuardReader {
 public:
  GuardReader(std::string_view guard, const InputSizes& sizes) : rest_(guard), sizes_(sizes) {}

  std::optional<bool> holds() {
    const double value = read_expression(0, 0);
    return is_fully_read() ? std::optional(value != 0) : std::nullopt;
  }

  bool equates_batch_sizes() {
    return consume("L") && read_input_size() > 0 && consume("==") && consume("L") && read_input_size() > 0 &&
           is_fully_read();
  }

 private:
  bool is_fully_read() const { return !has_failed_ && rest_.empty(); }

  double fail() {
    has_failed_ = true;
    rest_ = {};
    return 0;
  }

  bool is_next(std::string_view text) {
    while (rest_.starts_with(' ')) rest_.remove_prefix(1);
    return rest_.starts_with(text);
  }

  bool consume(std::string_view text) {
    if (!is_next(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }

  double read_literal() {
    double value = 0;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value);
    if (error != std::errc()) return fail();
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return value;
  }

  // Parses a reference to an input's size. The graph's name of L['args'][0] is args_0.
  double read_input_size() {
    std::vector<std::string> keys;
    while (consume("[")) {
      std::string& key = keys.emplace_back(rest_.substr(0, rest_.find(']')));
      rest_.remove_prefix(std::min(key.size() + 1, rest_.size()));
      std::erase(key, '\'');
    }
    const double axis = consume(".size()[") ? read_literal() : fail();
    if (!consume("]")) return fail();
    if (axis == 0) return static_cast<double>(sizes_.batch);
    const auto input = sizes_.by_name.find(in_lower_case(joined(keys, "_")));
    const bool is_known =
        input != sizes_.by_name.end() && axis > 0 && axis < static_cast<double>(input->second.size());
    return is_known ? static_cast<double>(input->second[static_cast<std::size_t>(axis)]) : fail();
  }

  double read_operand(int depth) {
    if (consume("L")) return read_input_size();
    if (consume("-")) return -read_expression(kPower, depth);
    if (consume("not")) return read_expression(kComparison, depth) == 0 ? 1 : 0;
    if (!consume("math.")) consume("torch.sym_");
    for (const auto& [opening, operation] : kGuardFunctions) {
      if (!consume(opening)) continue;
      double value = read_expression(0, depth);
      value = operation(value, value);
      while (consume(",")) value = operation(value, read_expression(0, depth));
      return consume(")") ? value : fail();
    }
    return read_literal();
  }

  double read_expression(int least_precedence, int depth) {
    constexpr int kDeepest = 100;
    double value = ++depth > kDeepest ? fail() : read_operand(depth);
    while (true) {
      const auto* const infix =
          std::ranges::find_if(kInfixes, [&](const InfixOperator& one) { return is_next(one.sign); });
      if (infix == std::end(kInfixes) || infix->precedence < least_precedence) return value;
      consume(infix->sign);
      value = infix->operation(value, read_expression(std::min(infix->precedence + 1, kPower), depth));
    }
  }

  std::string_view rest_;
  const InputSizes& sizes_;
  bool has_failed_ = false;
};

}  // namespace

std::optional<bool> guard_holds(std::string_view guard, const InputSizes& sizes) {
  return GuardReader(guard, sizes).holds();
}

bool is_trivial_guard(std::string_view guard) {
  return GuardReader(guard, {.batch = 1}).equates_batch_sizes();
}

}  // namespace gossamer::exported
