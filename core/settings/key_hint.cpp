#include "core/settings/key_hint.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <tuple>
#include <utility>

#include "core/text/text.h"

namespace gossamer {
namespace {

// Other frameworks' names for settings, each with its name here.
constexpr std::array<std::pair<std::string_view, std::string_view>, 24> kSettingAliases{{
    {"alpha", "data.alpha"},           {"batchsize", "client.batch_size"},
    {"bs", "client.batch_size"},       {"checkpoint", "server.checkpoint_every"},
    {"clients", "data.clients"},       {"clients_per_round", "cohort.size"},
    {"data_dir", "data.path"},         {"dataset", "data.dataset"},
    {"epochs", "client.local_epochs"}, {"fraction_fit", "cohort.fraction"},
    {"learning_rate", "client.lr"},    {"local_ep", "client.local_epochs"},
    {"model", "model.name"},           {"mu", "algorithm.fedprox.mu"},
    {"num_clients", "data.clients"},   {"num_epochs", "client.local_epochs"},
    {"num_rounds", "run.rounds"},      {"num_workers", "data.clients"},
    {"output_dir", "run.out"},         {"proximal_mu", "algorithm.fedprox.mu"},
    {"random_seed", "run.seed"},       {"strategy", "algorithm.name"},
    {"topology", "topology.name"},     {"workers", "data.clients"},
}};

// Returns the edit distance: the number of letters that are missing, added, replaced or swapped.
std::size_t edit_distance(std::string_view word, std::string_view other) {
  std::vector<std::size_t> above(other.size() + 1), row = above, next = above;
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 1; i <= word.size(); ++i) {
    next[0] = i;
    for (std::size_t j = 1; j <= other.size(); ++j) {
      const std::size_t replaced = row[j - 1] + (word[i - 1] == other[j - 1] ? 0 : 1);
      next[j] = std::min({row[j] + 1, next[j - 1] + 1, replaced});
      if (i > 1 && j > 1 && word[i - 1] == other[j - 2] && word[i - 2] == other[j - 1])
        next[j] = std::min(next[j], above[j - 2] + 1);
    }
    std::swap(above, row);
    std::swap(row, next);
  }
  return row.back();
}

std::string_view section_of(std::string_view key) {
  const std::size_t dot = key.find('.');
  return dot == std::string_view::npos ? std::string_view() : key.substr(0, dot);
}

std::string_view name_without_section(std::string_view key) { return key.substr(key.rfind('.') + 1); }

// Returns the setting that another framework's name means, in the same section if that has it. Examples are
// client.learning_rate, server.learning_rate and learning_rate.
std::string setting_for_alias(std::string_view key, const std::vector<std::string>& known) {
  std::string last(name_without_section(key));
  std::ranges::replace(last, '-', '_');
  const auto found =
      std::ranges::find(kSettingAliases, last, &std::pair<std::string_view, std::string_view>::first);
  if (found == kSettingAliases.end()) return {};
  const std::string there =
      std::string(section_of(key)) + '.' + std::string(name_without_section(found->second));
  for (const std::string& candidate : {there, std::string(found->second)}) {
    if (std::ranges::contains(known, candidate)) return candidate;
  }
  return {};
}

}  // namespace

std::string nearest_word(std::string_view word, const std::vector<std::string>& known) {
  const auto closest =
      std::ranges::min_element(known, {}, [&](const std::string& one) { return edit_distance(word, one); });
  return closest == known.end() ? std::string() : *closest;
}

std::string nearest_key(std::string_view given, const std::vector<std::string>& known) {
  const std::string key = in_lower_case(std::string(given));
  if (std::string meant = setting_for_alias(key, known); !meant.empty()) return meant;
  const auto distance = [&](const std::string& one) {
    const std::size_t whole = edit_distance(key, one);
    // Ties go to the client section: a bare `lr` more often means client.lr than server.lr.
    const bool of_clients = section_of(one) == "client";
    return std::tuple(std::min(whole, edit_distance(name_without_section(key), name_without_section(one))),
                      whole, !of_clients);
  };
  const auto closest = std::ranges::min_element(known, {}, distance);
  return closest == known.end() ? std::string() : *closest;
}

}  // namespace gossamer
