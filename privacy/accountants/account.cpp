#include "privacy/accountants/account.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <format>
#include <limits>
#include <numeric>
#include <optional>

#include "core/error.h"
#include "core/text/text.h"
#include "privacy/accountants/distributed_gaussian.h"
#include "privacy/accountants/search.h"

namespace gossamer {
namespace {

class AccountSettings {
 public:
  AccountSettings(const std::map<std::string, std::string>& given, bool as_flags)
      : given_(given), as_flags_(as_flags) {
    const std::vector<std::string> known{
        "sampling_rate", "noise_multiplier", "steps",     "delta",     "target_epsilon", "mechanism",
        "accountant",    "conversion",       "clip_norm", "dimension", "sigma",          "honest_clients"};
    for (const auto& [key, text] : given) {
      if (!std::ranges::contains(known, key))
        fail("unknown setting " + name(key) + "; expected one of " + joined(known));
    }
  }

  std::string name(const std::string& key) const { return as_flags_ ? "--" + key : key; }
  bool has(const std::string& key) const { return given_.contains(key); }

  [[noreturn]] void fail(const std::string& reason) const {
    throw ConfigError((as_flags_ ? "gossamer account: " : "account: ") + reason);
  }
  [[noreturn]] void refuse(const std::string& key, const std::string& reason) const {
    throw ConfigError(name(key) + " = " + given_.at(key) + ": " + reason);
  }
  // Fails if the setting is missing. `letter` stands for the value in the command's help.
  void require(const std::string& key, const std::string& letter, bool target_would_do = false) const {
    if (has(key)) return;
    fail(usage_text(key, letter) + " is missing" +
         (target_would_do ? ", or " + usage_text("target_epsilon", "E") + " in its place" : ""));
  }

  std::optional<double> number(const std::string& key, double least_excluded, double most,
                               const std::string& expected) const {
    if (!has(key)) return {};
    const std::string& text = given_.at(key);
    double value = 0;
    const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (fault != std::errc() || end != text.data() + text.size() ||
        !(value > least_excluded && value <= most))
      refuse(key, "expected " + expected);
    return value;
  }
  std::optional<double> positive_number(const std::string& key) const {
    return number(key, 0, std::numeric_limits<double>::max(), "a number above 0");
  }
  std::optional<std::uint64_t> count(const std::string& key, std::uint64_t most = 1'000'000'000'000) const {
    const auto value =
        number(key, 0, static_cast<double>(most), "a whole number from 1 to " + std::to_string(most));
    if (!value) return {};
    if (*value != std::floor(*value)) refuse(key, "expected a whole number");
    return static_cast<std::uint64_t>(*value);
  }
  // Returns the setting's value, which must be one of `choices`; the first is the default.
  std::string choice(const std::string& key, const std::vector<std::string>& choices) const {
    if (!has(key)) return choices.front();
    if (!std::ranges::contains(choices, given_.at(key))) refuse(key, "expected " + joined(choices, " or "));
    return given_.at(key);
  }

 private:
  std::string usage_text(const std::string& key, const std::string& letter) const {
    return as_flags_ ? name(key) + " " + letter : key;
  }

  const std::map<std::string, std::string>& given_;
  bool as_flags_;
};

std::string format_nine_digits(double value) { return std::format("{:.9g}", value); }

// Formats the value with nine digits, rounded up.
std::string format_rounded_up(double value) {
  if (std::strtod(format_nine_digits(value).c_str(), nullptr) >= value) return format_nine_digits(value);
  return format_nine_digits(value + std::pow(10.0, std::floor(std::log10(value)) - 8));
}

// The settings that all mechanisms share. Two of noise, steps and target are set.
struct AccountQuestion {
  double sampling_rate = 1;
  double delta = 0;
  std::optional<double> target, noise;
  std::optional<std::uint64_t> steps;
  std::string accountant, conversion;
};

AccountQuestion read_account_question(const AccountSettings& settings, const std::string& noise_key) {
  settings.require("sampling_rate", "Q");
  settings.require("delta", "D");
  AccountQuestion question;
  question.sampling_rate = settings.number("sampling_rate", 0, 1, "a number above 0 and at most 1").value();
  question.delta = settings.number("delta", 0, std::nextafter(1.0, 0.0), "a number between 0 and 1").value();
  question.target = settings.positive_number("target_epsilon");
  question.noise = settings.positive_number(noise_key);
  question.steps = settings.count("steps");
  if (!question.target) {
    settings.require(noise_key, "S", true);
    settings.require("steps", "T", true);
  } else if (question.noise.has_value() == question.steps.has_value()) {
    settings.fail(settings.name("target_epsilon") + " takes the place of " + settings.name(noise_key) +
                  " or of " + settings.name("steps") + "; give one of the two");
  }
  question.accountant =
      settings.has("accountant") ? settings.choice("accountant", accountants().names()) : "rdp";
  question.conversion = settings.choice("conversion", {"improved", "classic"});
  if (settings.has("conversion") && question.accountant != "rdp")
    settings.refuse("conversion", "only used with " + settings.name("accountant") + " rdp");
  return question;
}

// Completes an answer whose numbers are set.
AccountAnswer completed_answer(AccountAnswer answer, const AccountSettings& settings,
                               const AccountQuestion& question, const std::string& method) {
  if (answer.steps == 0)
    settings.refuse("target_epsilon",
                    "not even one step with this noise keeps to it; expected more, or more noise");
  answer.delta = question.delta;
  answer.explanation.push_back("epsilon " + format_nine_digits(answer.epsilon) + " at delta " +
                               format_nine_digits(answer.delta) + ": " + method);
  answer.answer = !question.noise   ? format_rounded_up(answer.noise)
                  : !question.steps ? std::to_string(answer.steps)
                                    : format_nine_digits(answer.epsilon);
  return answer;
}

AccountAnswer account_central(const AccountSettings& settings, NoiseKind mechanism) {
  for (const char* key : {"clip_norm", "dimension", "sigma", "honest_clients"}) {
    if (settings.has(key))
      settings.refuse(key, "only used with " + settings.name("mechanism") + " discrete_gaussian");
  }
  const AccountQuestion question = read_account_question(settings, "noise_multiplier");
  const auto schema = std::make_shared<OptionSchema>();
  add_methods(*schema, accountants().describe());
  Options options(schema);
  options.set("privacy.accountant", question.accountant);
  options.set("privacy.rdp.conversion", question.conversion);
  const MakeAccountant make = [&options] { return accountants().make(options); };

  PrivacyEvent event{mechanism, question.noise.value_or(1), question.sampling_rate,
                     question.steps.value_or(1)};
  if (!question.steps) event.steps = steps_for(make, event, question.delta, *question.target);
  if (!question.noise)
    event.noise_multiplier = noise_multiplier_for(make, event, question.delta, *question.target);
  const auto accountant = make();
  accountant->add(event);

  AccountAnswer answer;
  answer.epsilon = accountant->epsilon(question.delta);
  answer.noise = event.noise_multiplier;
  answer.steps = event.steps;
  const std::string noise = format_nine_digits(answer.noise);
  const std::string release =
      mechanism == NoiseKind::pure ? "any releases of epsilon 1 / " + noise + " each"
      : mechanism == NoiseKind::laplace
          ? "Laplace noise, noise multiplier " + noise + " of the sensitivity in the L1 norm"
          : "Gaussian noise, noise multiplier " + noise + " of the sensitivity in the L2 norm";
  answer.explanation = {release + "; " + std::to_string(answer.steps) + " steps",
                        "each record takes part in a step with probability " +
                            format_nine_digits(event.sampling_rate) + ", independently (Poisson sampling)",
                        "neighbours differ by one record that is added or removed"};
  return completed_answer(answer, settings, question, accountant->explain(question.delta));
}

// Bisects between a number that meets the target and one that does not, and returns the last that meets it.
template <class Number, class Keeps>
Number bisect_to_target(Number good, Number bad, const Keeps& keeps) {
  while (true) {
    const Number middle = std::midpoint(good, bad);
    if (middle == good || middle == bad) return good;
    (keeps(middle) ? good : bad) = middle;
  }
}

DistributedGaussian read_distributed_release(const AccountSettings& settings) {
  if (settings.has("noise_multiplier"))
    settings.refuse("noise_multiplier",
                    "not used with discrete_gaussian; expected " + settings.name("sigma"));
  settings.require("clip_norm", "C");
  settings.require("dimension", "N");
  settings.require("honest_clients", "H");
  const std::string most = shortest(kMostAccountedUnits);
  DistributedGaussian release;
  release.clip_norm =
      settings.number("clip_norm", 0, kMostAccountedUnits, "a number above 0 and at most " + most).value();
  release.dimension = settings.count("dimension").value();
  release.honest_clients = settings.count("honest_clients", kMostHonestClients).value();
  release.sigma = settings
                      .number("sigma", std::nextafter(kLeastSigma, 0.0), kMostAccountedUnits,
                              "a number from " + shortest(kLeastSigma) + " to " + most)
                      .value_or(kLeastSigma);
  return release;
}

AccountAnswer account_distributed(const AccountSettings& settings) {
  DistributedGaussian release = read_distributed_release(settings);
  const AccountQuestion question = read_account_question(settings, "sigma");
  if (question.accountant != "rdp") settings.refuse("accountant", "expected rdp with discrete_gaussian");
  const Conversion conversion = question.conversion == "classic" ? Conversion::classic : Conversion::improved;
  const auto spent = [&](double sigma, std::uint64_t steps, double rate) {
    const DistributedGaussian with{release.clip_norm, release.dimension, sigma, release.honest_clients};
    return distributed_epsilon(with, rate, steps, question.delta, conversion);
  };
  const auto keeps = [&](double sigma, std::uint64_t steps) {
    return spent(sigma, steps, question.sampling_rate).epsilon <= *question.target;
  };

  AccountAnswer answer;
  constexpr std::uint64_t kTooManySteps = 1'000'000'001;  // steps_for() has the same limit
  answer.steps = question.steps ? *question.steps
                                : bisect_to_target<std::uint64_t>(0, kTooManySteps, [&](std::uint64_t steps) {
                                    return keeps(release.sigma, steps);
                                  });
  if (!question.noise && !keeps(kLeastSigma, answer.steps)) {
    if (!keeps(kMostAccountedUnits, answer.steps))
      settings.refuse("target_epsilon",
                      "no sigma up to " + shortest(kMostAccountedUnits) + " is enough; expected more");
    release.sigma = bisect_to_target(kMostAccountedUnits, kLeastSigma,
                                     [&](double sigma) { return keeps(sigma, answer.steps); });
  }
  const EpsilonAtOrder best = spent(release.sigma, answer.steps, question.sampling_rate);
  answer.epsilon = best.epsilon;
  answer.noise = release.sigma;
  answer.explanation = {
      "discrete Gaussian noise, sigma " + format_nine_digits(release.sigma) + " from each of " +
          std::to_string(release.honest_clients) + " honest clients; " + std::to_string(answer.steps) +
          " steps",
      "clip norm " + format_nine_digits(release.clip_norm) + ", and " +
          format_nine_digits(norm_bound_after_rounding(release.clip_norm, release.dimension)) +
          " after rounding " + std::to_string(release.dimension) + " values",
      "neighbours differ by one client's update that is replaced by zero"};
  if (question.sampling_rate < 1) {
    answer.explanation.push_back(
        "against the server and the cohort, a client that takes part in every step has "
        "epsilon " +
        format_nine_digits(spent(release.sigma, answer.steps, 1).epsilon));
    answer.explanation.push_back("Poisson sampling at rate " + format_nine_digits(question.sampling_rate) +
                                 " counts only against outsiders, and only if the amount of noise does not "
                                 "depend on the cohort:");
  }
  return completed_answer(
      answer, settings, question,
      "Renyi order " + std::to_string(best.order) + ", " + question.conversion + " conversion");
}

}  // namespace

AccountAnswer account(const std::map<std::string, std::string>& settings, bool as_flags) {
  const AccountSettings checked(settings, as_flags);
  const std::string mechanism =
      checked.choice("mechanism", {"gaussian", "laplace", "pure", "discrete_gaussian"});
  if (mechanism == "discrete_gaussian") return account_distributed(checked);
  return account_central(checked, mechanism == "laplace" ? NoiseKind::laplace
                                  : mechanism == "pure"  ? NoiseKind::pure
                                                         : NoiseKind::gaussian);
}

}  // namespace gossamer
