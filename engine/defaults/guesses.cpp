#include "engine/defaults/guesses.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include "client/trainers/rules/training_rules.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/kept_momentum.h"
#include "core/text/text.h"
#include "engine/coordinators.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/notices.h"

namespace gossamer {
namespace {

using Guess = Options::Guess;

constexpr const char* kWithdrawn = "the guess would be refused";

Options with_algorithm_preset(Options options) {
  choose_shape(options);
  preset_algorithm(options);
  return options;
}

// Returns whether the setting is given, or its alternative, such as client.local_steps for
// client.local_epochs.
bool is_given_or_implied(const Options& options, const std::string& key) {
  constexpr std::array kAlternatives{std::pair{"client.local_epochs", "client.local_steps"},
                                     std::pair{"cohort.fraction", "cohort.size"}};
  for (const auto& [one, other] : kAlternatives) {
    if (key == one || key == other) return options.given(one) || options.given(other);
  }
  return options.given(key);
}

// Returns whether the algorithm fixes the setting, or has a better default. A default number of steps is no
// better, since it knows nothing of the data.
bool is_chosen_by_algorithm(Options options, const Guess& guess) {
  if (guess.key == "client.lr" && rules_of_algorithm(options).traits.adds_up) return true;
  // Updates shrink with the rate, but noise that is added to them does not.
  if (guess.key == "client.lr_schedule" && is_private_run(options) && !has_example_noise(options))
    return true;
  const bool has_users_state =
      options.given("client.optimizer_state") && !options.is_stored("client.optimizer_state");
  options.set_default(guess.key, guess.value, "");
  options = with_algorithm_preset(std::move(options));
  if (is_update_one_step(options) && !has_users_state) {
    // A server's clients would reset their momentum after each step. FedSGD keeps it, but its few steps need
    // more than Adam's rate.
    const bool is_fedsgd = options.text("algorithm.name") == "fedsgd";
    if (guess.key == "client.optimizer" && (is_fedsgd || !are_peers(options))) return true;
    const bool takes_momentum = is_fedsgd
                                    ? !is_private_run(options) && options.text("server.optimizer") == "sgd"
                                    : are_peers(options);
    if (guess.key == "client.momentum" && !takes_momentum) return true;
  }
  return options.raw(guess.key) != guess.value &&
         (guess.key != "client.local_steps" || options.given(guess.key));
}

// Returns the number of the only guess with this condition, or 0 without one.
double guessed_number(const std::vector<Guess>& guesses, const char* condition) {
  const auto found = std::ranges::find(guesses, condition, &Guess::condition);
  return found == guesses.end() ? 0 : std::stod(found->value);
}

// Returns the guessed rate, adjusted to the run's momentum m, which makes steps 1 / (1 - m) times as long.
std::string lr_adjusted_to_momentum(const Options& options, const std::vector<Guess>& guesses) {
  const auto guessed = std::ranges::find_if(
      guesses, [](const Guess& guess) { return guess.condition == "sgd" && guess.key == "client.momentum"; });
  const double planned = guessed == guesses.end() ? 0 : std::stod(guessed->value);
  const double momentum = with_algorithm_preset(options).real("client.momentum");
  if (momentum == planned) return options.raw("client.lr");
  double most = 5;  // caps the rise, since momentum also smooths the steps
  if (rules_of_algorithm(options).traits.exchanges_on_request) {
    // Elastic clients keep models of their own, which long rounds drive so far apart that their mean is
    // useless.
    constexpr double kLongRound = 100;
    const double steps = options.given("client.local_steps")
                             ? static_cast<double>(options.integer("client.local_steps"))
                             : guessed_number(guesses, "steps");
    most = steps > 0 ? std::clamp(kLongRound / steps, 1.0, most) : 1;
  }
  std::ostringstream rate;
  rate.precision(3);
  rate << options.real("client.lr") * std::min(most, (1 - momentum) / (1 - planned));
  return rate.str();
}

// The guessed rounds stand for a number of examples, also if a round of the algorithm or sync mode has fewer.
void keep_guessed_examples(Options& options, const std::vector<Guess>& guesses) {
  if (options.source("run.rounds").origin != Origin::guessed || options.is_stored("run.rounds")) return;
  const auto guessed = [&](const char* condition) { return guessed_number(guesses, condition); };
  Options preset = with_algorithm_preset(options);
  // Without data.own, the run counts the examples itself.
  count_rounds_in_examples(preset, options.flag("data.own") ? guessed("async") : 0);
  if (const char* key = "sync.total_examples"; !options.given(key) && preset.given(key))
    options.set(key, preset.raw(key), preset.source(key));
  const auto steps = static_cast<double>(preset.integer("client.local_steps"));
  if (steps > 0 && steps < guessed("steps") && !options.given("client.local_steps") &&
      preset.text("sync.local_steps") != "adaptive")
    stretch_rounds(options, guessed("steps") / steps,
                   {Origin::guessed, "by gossamer init, for shorter rounds"});
}

// Applies the guesses that fit and are not `withdrawn`. `taken` gets the names of their settings.
void apply_guesses(Options& options, const std::vector<Guess>& guesses,
                   const std::set<std::string>& withdrawn, std::vector<std::string>& taken) {
  const auto take = [&](const std::string& condition, const std::string& only = "") {
    for (const Guess& guess : guesses) {
      if (guess.condition != condition || (!only.empty() && guess.key != only)) continue;
      if (withdrawn.contains(guess.key) || is_given_or_implied(options, guess.key)) continue;
      // Record the guess first, so that it is withdrawn if is_chosen_by_algorithm() throws for it.
      taken.push_back(guess.key);
      if (is_chosen_by_algorithm(options, guess)) {
        taken.pop_back();
      } else {
        options.set(guess.key, guess.value, {Origin::guessed, "by gossamer init"});
      }
    }
  };
  take("", "client.optimizer");
  const std::string optimizer = with_algorithm_preset(options).text("client.optimizer");
  take(optimizer);
  if (optimizer == "sgd" && std::ranges::contains(taken, "client.lr"))
    options.set("client.lr", lr_adjusted_to_momentum(options, guesses),
                {Origin::guessed, "by gossamer init, for this momentum"});
  Options by_epochs = options;
  by_epochs.set("client.local_epochs", "1");
  if (with_algorithm_preset(by_epochs).integer("client.local_steps") > 0) take("steps");
  take("");
  keep_guessed_examples(options, guesses);
}

// Returns the position of the whole name of a setting in a message, or npos: client.lr is not in
// client.lr_schedule.
std::size_t find_setting_name(const std::string& key, std::string_view message) {
  for (std::size_t at = message.find(key); at != std::string_view::npos; at = message.find(key, at + 1)) {
    const std::size_t end = at + key.size();
    if (end == message.size() ||
        (message[end] != '_' && std::isalpha(static_cast<unsigned char>(message[end])) == 0))
      return at;
  }
  return std::string_view::npos;
}

// Returns the guessed input that a refusal is about, if it may yield.
std::optional<std::string> refused_input(const Options& options, RunsIn place, std::string_view refusal) {
  std::string key(refusal.substr(0, refusal.find(" = ")));
  const Options::Input* const input = options.find_input(key);
  const auto is_in = [&](const char* section) { return key.starts_with(section); };
  // A run has scaled its data by now.
  const bool may_yield = std::ranges::any_of(std::array{"client.", "cohort.", "run.", "server."}, is_in) ||
                         (key == "data.standardize" && place == RunsIn::anywhere);
  if (input == nullptr || input->origin != Origin::guessed || options.schema().find(key) == nullptr ||
      options.is_stored(key) || !may_yield)
    return std::nullopt;
  return key;
}

}  // namespace

void resolve_with_guesses(Options& options, RunsIn place, const std::function<void(Options&)>& check) {
  Options given = options;
  given.drop_guesses();
  for (std::set<std::string> withdrawn;;) {
    Options trial = given;
    std::vector<std::string> taken;
    try {
      if (!options.guesses().empty()) apply_guesses(trial, options.guesses(), withdrawn, taken);
      check(trial);
      options = trial;  // in place, since callers hold references to values
      return;
    } catch (const ConfigError& error) {
      const auto mention = [&](const std::string& key) { return find_setting_name(key, error.what()); };
      if (const auto first = std::ranges::min_element(taken, {}, mention);
          first != taken.end() && mention(*first) != std::string_view::npos) {
        withdrawn.insert(*first);
        continue;
      }
      const std::optional<std::string> key = refused_input(given, place, error.what());
      if (!key || !withdrawn.insert(*key).second) throw;
      if (*key == "server.evaluate") {
        given.fit(*key, evaluation_without_clients(given, place), kWithdrawn);
      } else if (*key == "data.standardize") {
        given.fit(*key, "true", kWithdrawn);
      } else {
        given.reset(*key, given.schema().find(*key)->default_value, kWithdrawn);
      }
    }
  }
}

bool is_withdrawn(const Options& resolved, std::string_view key) {
  return resolved.source(key).reason == kWithdrawn;
}

void announce_guesses(const Options& given, const Options& resolved) {
  const std::string& optimizer = resolved.text("client.optimizer");
  const auto is_taken = [&](const std::string& key) {
    return std::ranges::any_of(given.guesses(), [&](const Guess& guess) {
      return guess.key == key && guess.value == resolved.raw(key);
    });
  };
  std::vector<std::string> changes;
  for (const Guess& guess : given.guesses()) {
    if ((!guess.condition.empty() && guess.condition != optimizer) || is_given_or_implied(given, guess.key))
      continue;
    if (!is_taken(guess.key))
      changes.push_back(setting_with_value(resolved, guess.key) + " in place of " + guess.value);
  }
  for (const Options::Input& input : given.inputs()) {
    if (given.schema().find(input.key) != nullptr && is_withdrawn(resolved, input.key))
      changes.push_back(setting_with_value(resolved, input.key) + " in place of " + input.value);
  }
  if (!changes.empty()) log_info("guesses yield to the other settings: " + joined(changes));
}

}  // namespace gossamer
