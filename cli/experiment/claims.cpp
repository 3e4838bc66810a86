#include "cli/experiment/claims.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>

#include "cli/experiment/results.h"
#include "cli/experiment/words.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

constexpr double kRounding = 1e-12;  // margin for rounding errors: 97% - 0.3% != 96.7% in binary
constexpr std::size_t kMostComparisons = 10'000;

struct RelationSign {
  std::string_view text;
  Relation relation;
};
constexpr std::array<RelationSign, 5> kSigns{{{">=", Relation::at_least},
                                              {"<=", Relation::at_most},
                                              {">", Relation::above},
                                              {"<", Relation::below},
                                              {"=", Relation::equal}}};

// Sets the relation, and returns the texts on its two sides.
std::pair<std::string_view, std::string_view> read_relation(const Setting& expect, Claim& claim) {
  const std::string_view text = expect.value;
  bool inside = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '(' || text[i] == ')') inside = text[i] == '(';
    for (const RelationSign& sign : kSigns) {
      if (inside || !text.substr(i).starts_with(sign.text)) continue;
      claim.relation = sign.relation;
      return {text.substr(0, i), trimmed(text.substr(i + sign.text.size()))};
    }
  }
  expect.refuse("expected two sides with one of > < >= <= = between them");
}

// Moves a factor such as "25 *" and an offset such as "+ 10%" into the claim, and returns the rest.
std::string_view read_factor_and_offset(const Setting& expect, std::string_view text, Claim& claim) {
  if (const std::size_t star = text.find('*'); star < text.find('(')) {
    const auto factor = parse_number_or_percent(text.substr(0, star));
    if (!factor || *factor <= 0) expect.refuse("expected a number above 0 before *");
    claim.factor = *factor;
    text.remove_prefix(star + 1);
  }
  const std::size_t close = text.find(')');
  if (close == std::string_view::npos || close + 1 == text.size()) return text;
  const std::string_view rest = trimmed(text.substr(close + 1));
  const auto offset =
      rest.starts_with('+') || rest.starts_with('-') ? parse_number_or_percent(rest.substr(1)) : std::nullopt;
  if (!offset) expect.refuse(std::string(rest) + ": expected + or - and a number");
  claim.offset = rest.starts_with('-') ? -*offset : *offset;
  return text.substr(0, close + 1);
}

void check_accuracy_bounds(const Setting& expect, const Claim& claim, bool has_number) {
  if (!claim.measure.is_percent()) return;
  if (std::abs(claim.offset) > 1 || claim.tolerance >= 1)
    expect.refuse("accuracies and their tolerances are at most 1, or 100%; write 0.97 or 97%");
  if (has_number && claim.relation == Relation::above && claim.offset + claim.tolerance >= 1)
    expect.refuse("no accuracy is above 100%");
}

// Returns the union of both groups' open coordinates, or nothing if they differ on an axis.
std::optional<std::vector<Coordinate>> merge_coordinates(const CellGroup& left, const CellGroup& right) {
  std::vector<Coordinate> both = left.open;
  for (const Coordinate& coordinate : right.open) {
    const auto same = std::ranges::find(left.open, coordinate.axis, &Coordinate::axis);
    if (same == left.open.end()) {
      both.push_back(coordinate);
    } else if (same->value != coordinate.value) {
      return std::nullopt;
    }
  }
  return both;
}

Claim read_common_claim_fields(const Plan& plan, const Section& section) {
  Claim claim{&section, section.text("text")};
  if (claim.text.empty()) claim.text = section.text("expect");
  if (const Setting* tolerance = section.find("tolerance")) {
    claim.tolerance = parse_number_or_percent(tolerance->value).value_or(-1);
    if (claim.tolerance < 0) tolerance->refuse("expected a number from 0 on, such as 0.005 or 0.5%");
  }
  if (const Setting* judged = plan.experiment.quick.find("claims"); judged != nullptr && plan.request.quick)
    claim.is_judged = std::ranges::contains(split_and_trim(judged->value), section.name);
  return claim;
}

void add_claims(const Plan& plan, const Section& section, std::vector<Claim>& claims) {
  const Setting& expect = *section.find("expect");
  Claim claim = read_common_claim_fields(plan, section);
  const auto [left_text, right_text] = read_relation(expect, claim);
  const CellSelection left = select_cells(plan, expect, left_text);
  const auto number = parse_number_or_percent(right_text);
  if (number) claim.offset = *number;
  const CellSelection right =
      number ? CellSelection{nullptr, CellSelection::Pick::each, {CellGroup{}}}
             : select_cells(plan, expect, read_factor_and_offset(expect, right_text, claim));
  if (const Setting* measure = section.find("measure")) {
    claim.measure = parse_measure_setting(*measure, measure->value);
  } else if (left.sweep != nullptr) {
    claim.measure = left.sweep->measures.front();
    if (right.sweep != nullptr && right.sweep->measures.front().text != claim.measure.text)
      expect.refuse("the two sweeps have different measures; expected a line measure = ...");
  }
  if (left.sweep != nullptr) check_accuracy_bounds(expect, claim, number.has_value());
  const std::size_t before = claims.size();
  for (const CellGroup& one : left.groups) {
    for (const CellGroup& other : right.groups) {
      const auto open = merge_coordinates(one, other);
      if (!open) continue;
      if (plan.request.changes_nothing() && one.cells == other.cells && left.pick == right.pick)
        expect.refuse(cell_name(*left.sweep, *one.cells.front()) + " is compared with itself");
      if (claims.size() == kMostComparisons)
        expect.refuse("too many comparisons; name the values of more axes");
      Claim& added = claims.emplace_back(claim);
      added.left = {left.pick, one.cells};
      added.right = {right.pick, other.cells};
      if (!open->empty()) added.text += " (" + coordinates_label(*open, plan.experiment) + ")";
    }
  }
  if (claims.size() > before) return;
  if (plan.request.changes_nothing())
    expect.refuse("the two sides have no value of their open axes in common");
  claims.push_back(claim);
}

std::optional<SeedValues> best_or_worst_sample(const Claim::Side& side, const Measure& measure,
                                               RunStore& store) {
  const bool wants_low = (side.pick == CellSelection::Pick::best) == measure.lower_is_better();
  std::optional<SeedValues> found;
  for (const Cell* cell : side.cells) {
    std::optional<SeedValues> sample = values_over_seeds(*cell, measure, store);
    if (!sample || std::isnan(sample->mean())) return sample;
    if (!found || (wants_low ? sample->mean() < found->mean() : sample->mean() > found->mean()))
      found = std::move(sample);
  }
  return found;
}

// Judges a claim. `lead` is left minus right, NaN if both diverged; `bands` sums both standard deviations.
Verdict::Kind verdict_for_difference(const Claim& claim, double lead, double bands) {
  const double slack = claim.tolerance + kRounding;
  bool holds = false;
  switch (claim.relation) {
    case Relation::above:
    case Relation::below:
      if (std::abs(lead) <= std::max(bands, slack)) return Verdict::Kind::tie;
      holds = claim.relation == Relation::above ? lead > 0 : lead < 0;
      break;
    case Relation::at_least:
      holds = lead >= -slack;
      break;
    case Relation::at_most:
      holds = lead <= slack;
      break;
    case Relation::equal:
      holds = std::abs(lead) <= slack;
      break;
  }
  return holds ? Verdict::Kind::holds : Verdict::Kind::fails;
}

// Returns a text such as "59.20 ± 0.41% against 2 × 25.10 ± 0.30% + 1.00%".
std::string comparison_text(const Claim& claim, const SeedValues& left,
                            const std::optional<SeedValues>& right) {
  std::string text = to_text(left, claim.measure) + " against ";
  if (!right) return text + to_text(SeedValues{{claim.offset}}, claim.measure);
  if (claim.factor != 1) text += shortest(claim.factor) + " × ";
  text += to_text(*right, claim.measure);
  if (claim.offset != 0)
    text += (claim.offset < 0 ? " - " : " + ") + to_text(SeedValues{{std::abs(claim.offset)}}, claim.measure);
  return text;
}

// Returns "final test accuracy: 99.00%; required: at least 97.53%". The bound includes tolerance and bands.
std::string requirement_text(const Claim& claim, const SeedValues& left,
                             const std::optional<SeedValues>& right, double bands) {
  constexpr int kMostMoreDigits = 3;
  constexpr std::array kWords{"above ", "below ", "at least ", "at most ", "from "};
  const Measure& measure = claim.measure;
  const std::string subject = measure_heading(measure) + ": ";
  const double target = (right ? claim.factor * right->mean() : 0) + claim.offset;
  if (right && !std::isfinite(target))
    return subject + rounded_text(left, measure) + " against " + rounded_text(*right, measure);
  const bool is_strict = claim.relation == Relation::above || claim.relation == Relation::below;
  const bool adds = claim.relation == Relation::above || claim.relation == Relation::at_most;
  const double margin = is_strict ? std::max(bands, claim.tolerance) : claim.tolerance;
  const double bound = adds ? target + margin : target - margin;
  // Rounding must not hide on which side of the bound the value lies.
  int more = 0;
  const auto text_of = [&](double value) { return rounded_text(SeedValues{{value}}, measure, more); };
  const auto looks_equal = [&](double value) {
    return std::abs(value - left.mean()) > kRounding && text_of(value) == text_of(left.mean());
  };
  const bool is_range = claim.relation == Relation::equal;
  while (more < kMostMoreDigits && (looks_equal(bound) || (is_range && looks_equal(target + margin)))) ++more;
  std::string text =
      subject + rounded_text(left, measure, more) + "; required: " +
      (is_range && margin == 0 ? "exactly " : kWords.at(static_cast<std::size_t>(claim.relation))) +
      text_of(bound);
  if (is_range && margin > 0) text += " to " + text_of(target + margin);
  if (right && bound != right->mean()) text += " (baseline " + rounded_text(*right, measure, more) + ")";
  return text;
}

}  // namespace

std::vector<Claim> claims_of(const Plan& plan) {
  std::vector<Claim> claims;
  for (const Section& section : plan.experiment.claims) add_claims(plan, section, claims);
  return claims;
}

Verdict judge(const Claim& claim, RunStore& store) {
  Verdict verdict{Verdict::Kind::not_run, claim.text, claim.section->text("paper")};
  const std::optional<SeedValues> left = best_or_worst_sample(claim.left, claim.measure, store);
  const std::optional<SeedValues> right = best_or_worst_sample(claim.right, claim.measure, store);
  if (!left || (!right && !claim.right.cells.empty())) return verdict;
  verdict.measured = comparison_text(claim, *left, right);
  const double lead = left->mean() - (right ? claim.factor * right->mean() : 0) - claim.offset;
  const double bands = left->deviation() + (right ? claim.factor * right->deviation() : 0);
  verdict.statement = requirement_text(claim, *left, right, bands);
  verdict.kind = claim.is_judged ? verdict_for_difference(claim, lead, bands) : Verdict::Kind::not_judged;
  if (const std::string cause = claim.section->text("known_to_fail");
      !cause.empty() && verdict.kind == Verdict::Kind::fails) {
    verdict.kind = Verdict::Kind::fails_as_known;
    verdict.note = cause;
  }
  return verdict;
}

std::string to_text(Verdict::Kind kind) {
  constexpr std::array kWords{"holds", "tie", "fails", "fails (known)", "not judged", "not run"};
  return kWords.at(static_cast<std::size_t>(kind));
}

}  // namespace gossamer::experiment
