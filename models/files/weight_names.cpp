#include "models/files/weight_names.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace gossamer {
namespace {

using WeightNames = std::vector<std::string>;
using WeightIndices = std::vector<std::optional<std::size_t>>;

constexpr int kMostWrappers = 4;

// Returns the first part of all names with its dot, or nothing if they differ in it.
std::string common_name_prefix(const WeightNames& names) {
  if (names.empty()) return {};
  const std::string part = names.front().substr(0, names.front().find('.') + 1);
  const bool is_shared =
      std::ranges::all_of(names, [&](const std::string& name) { return name.starts_with(part); });
  return is_shared ? part : std::string();
}

void remove_name_prefix(WeightNames& names, const std::string& part) {
  for (std::string& name : names) name.erase(0, part.size());
}

WeightNames without_known_wrappers(WeightNames names) {
  // Removes torch.compile()'s part anywhere in a name, since submodules can be compiled too.
  constexpr std::string_view kCompiled = "_orig_mod.";
  for (std::string& name : names) {
    for (std::size_t at = name.find(kCompiled); at != std::string::npos; at = name.find(kCompiled, at))
      name.erase(at, kCompiled.size());
  }
  for (int depth = 0; depth < kMostWrappers; ++depth) {
    const std::string part = common_name_prefix(names);
    if (part == "module." || part == "_module.") remove_name_prefix(names, part);
  }
  return names;
}

WeightIndices indices_in_file(const WeightNames& of_model, const WeightNames& of_file) {
  std::map<std::string_view, std::size_t> positions;
  for (std::size_t i = 0; i < of_file.size(); ++i) positions.emplace(of_file[i], i);
  WeightIndices places;
  for (const std::string& name : of_model) {
    const auto found = positions.find(name);
    places.push_back(found == positions.end() ? std::nullopt : std::optional(found->second));
  }
  return places;
}

std::ptrdiff_t count_matched_names(const WeightIndices& places) {
  return std::ranges::count_if(places, [](const auto& place) { return place.has_value(); });
}

}  // namespace

WeightIndices match_weight_names(const WeightNames& of_model, const WeightNames& of_file) {
  WeightIndices best = indices_in_file(of_model, of_file);
  const auto consider = [&](const WeightNames& ours, const WeightNames& theirs) {
    WeightIndices places = indices_in_file(ours, theirs);
    if (count_matched_names(places) > count_matched_names(best)) best = std::move(places);
  };
  const WeightNames ours = without_known_wrappers(of_model), theirs = without_known_wrappers(of_file);
  WeightNames our_inner = ours, their_inner = theirs;
  for (int depth = 0; depth <= kMostWrappers; ++depth) {
    consider(ours, their_inner);
    consider(our_inner, theirs);
    remove_name_prefix(our_inner, common_name_prefix(our_inner));
    remove_name_prefix(their_inner, common_name_prefix(their_inner));
  }
  return best;
}

std::string differs_from_module_clause(const std::string& tensor) {
  return "tensor " + tensor +
         " differs from the module's own, and frozen or constant tensors are not sent; load it into the "
         "module before you save or add the module";
}

}  // namespace gossamer
