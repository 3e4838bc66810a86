#include "models/torchscript/script_inputs.h"

#include <torch/torch.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/preparation/normalised.h"

namespace gossamer {
namespace {

std::vector<std::int64_t> batch_extents(std::int64_t examples, std::vector<std::int64_t> extents) {
  extents.insert(extents.begin(), examples);
  return extents;
}

void check_arguments(const Options& options, const ExampleShape& shape, const c10::FunctionSchema& forward) {
  std::vector<std::string> names, required;
  for (std::size_t i = 1; i < forward.arguments().size(); ++i) {  // skips self
    names.push_back(in_lower_case(forward.arguments()[i].name()));
    if (!forward.arguments()[i].default_value()) required.push_back(names.back());
  }
  const std::size_t inputs = std::max<std::size_t>(shape.arrays.size(), 1);
  const std::string& file = options.text("model.file");
  if (inputs < required.size() || inputs > names.size())
    throw FileError(file + ": forward() takes (" + joined(names) + "), and the data has " +
                    (inputs == 1 ? "one input" : std::to_string(inputs) + " inputs") +
                    "; data.inputs names an array of data.dataset = npy per argument, as in data.inputs = " +
                    joined(required, ","));
  const auto is_misplaced = [&](const InputArray& array) {
    const auto argument = std::ranges::find(names, array.name);
    return argument != names.end() && argument - names.begin() != &array - shape.arrays.data();
  };
  if (const auto array = std::ranges::find_if(shape.arrays, is_misplaced);
      inputs > 1 && array != shape.arrays.end())
    throw ConfigError("data.inputs: " + array->name + " is number " +
                      std::to_string(array - shape.arrays.begin() + 1) +
                      "; expected the order of forward() of " + file + ": " + joined(names, ","));
}

}  // namespace

ScriptInputs::ScriptInputs(const ExampleShape& shape, std::vector<ArgumentForm> forms)
    : features_(shape.features),
      vocabulary_(shape.kind == FeatureKind::tokens ? shape.classes : 0),
      forms_(std::move(forms)) {
  for (std::size_t i = 0; i < shape.arrays.size(); ++i) {
    const InputArray& array = shape.arrays[i];
    is_unchanged_ =
        is_unchanged_ && (array.type == InputArray::Type::unknown || forms_[i] == stored_form(array));
  }
}

ScriptInputs::ArgumentForm ScriptInputs::stored_form(const InputArray& array) {
  using Type = InputArray::Type;
  return {channels_first_extents(array), array.extents, has_channels_last(array),
          array.type == Type::reals   ? at::kFloat
          : array.type == Type::flags ? at::kBool
                                      : at::kLong,
          array.type == Type::bytes ? 255.0F : 1.0F};
}

std::vector<ScriptInputs::ArgumentForm> ScriptInputs::candidate_forms(const InputArray& array,
                                                                      const std::string& rule,
                                                                      bool is_alone) {
  using Type = InputArray::Type;
  const ArgumentForm converted{channels_first_extents(array), channels_first_extents(array)};
  if (rule == "converted") return {converted};
  const ArgumentForm own = stored_form(array), shaped{own.stored, own.given, own.moves_channels};
  std::vector<ArgumentForm> forms{
      own, shaped, {own.stored, own.stored, false, own.type, own.factor}, converted};
  // Prefers the converted form for a single array, as built-in models get it, and for images.
  if (is_alone || (array.type == Type::bytes && array.extents.size() >= 2))
    std::rotate(forms.begin(), forms.end() - 1, forms.end());
  if (rule == "unchanged") forms = {own};
  if (array.type == Type::unknown) {  // a server without data accepts any type that the module takes
    forms.insert(std::ranges::find(forms, own), shaped);
    forms.push_back({own.stored, own.given, own.moves_channels, at::kBool});
  }
  std::vector<ArgumentForm> different;
  for (ArgumentForm& form : forms) {
    if (!std::ranges::contains(different, form)) different.push_back(std::move(form));
  }
  return different;
}

std::vector<ScriptInputs> ScriptInputs::candidates(const Options& options, const ExampleShape& shape,
                                                   const c10::FunctionSchema& forward) {
  check_arguments(options, shape, forward);
  return candidates(options, shape);
}

std::vector<ScriptInputs> ScriptInputs::candidates(const Options& options, const ExampleShape& shape) {
  constexpr std::size_t kMostCandidates = 256;
  const std::string& rule = options.text("model.arrays");
  if (shape.arrays.empty()) {
    if (rule == "unchanged")
      throw ConfigError("model.arrays = unchanged: only used with data.dataset = npy; leave it out");
    return {ScriptInputs(shape, {{shape.features, shape.features}})};
  }
  // All combinations of forms, each with the number of arguments that lack their preferred form.
  std::vector<std::pair<int, std::vector<ArgumentForm>>> choices(1);
  for (const InputArray& array : shape.arrays) {
    const std::vector<ArgumentForm> forms = candidate_forms(array, rule, shape.arrays.size() == 1);
    std::vector<std::pair<int, std::vector<ArgumentForm>>> longer;
    for (const auto& choice : choices) {
      for (const ArgumentForm& form : forms) {
        longer.push_back(choice);
        longer.back().first += form == forms.front() ? 0 : 1;
        longer.back().second.push_back(form);
      }
    }
    std::ranges::stable_sort(longer, {}, [](const auto& choice) { return choice.first; });
    longer.resize(std::min(longer.size(), kMostCandidates));
    choices = std::move(longer);
  }
  std::vector<ScriptInputs> all;
  all.reserve(choices.size());
  for (auto& choice : choices) all.push_back(ScriptInputs(shape, std::move(choice.second)));
  return all;
}

std::vector<c10::IValue> ScriptInputs::arguments(const at::Tensor& features) const {
  const std::int64_t examples = features.size(0);
  std::vector<c10::IValue> tensors;
  std::int64_t offset = 0;
  for (const ArgumentForm& form : forms_) {
    const std::int64_t width = product_of(form.stored);
    at::Tensor x = forms_.size() == 1 ? features : features.narrow(1, offset, width);
    offset += width;
    if (form.moves_channels) x = x.reshape(batch_extents(examples, form.stored)).permute({0, 2, 3, 1});
    x = x.reshape(batch_extents(examples, form.given));
    if (form.type == at::kFloat) {
      tensors.emplace_back(x.clone(at::MemoryFormat::Contiguous));
      continue;
    }
    if (form.factor != 1) x = x.mul(form.factor).round_();
    const at::Tensor whole = x.to(form.type).contiguous();
    if (!at::equal(whole.to(at::kFloat), x) ||
        x.abs().max().item<float>() >= static_cast<float>(kLargestExactInteger))
      throw std::runtime_error(
          "the module gets integers, and an example has a fraction, or a value of 2^24 or more");
    tensors.emplace_back(whole);
  }
  return tensors;
}

at::Tensor ScriptInputs::zeros(std::int64_t examples) const {
  return at::zeros(batch_extents(examples, features_), vocabulary_ > 0 ? at::kLong : at::kFloat);
}

at::Tensor ScriptInputs::random(std::int64_t examples, const at::Generator& generator) const {
  at::Tensor features = zeros(examples);
  if (vocabulary_ > 0) return features.random_(vocabulary_, generator);
  features.uniform_(0, 1, generator);
  std::int64_t offset = 0;
  for (const ArgumentForm& form : forms_) {
    const std::int64_t width = product_of(form.stored);
    const at::Tensor part = features.view({examples, -1}).narrow(1, offset, width);
    offset += width;
    if (form.type == at::kFloat) continue;
    part.round_();
    // Puts a 1 and a 0 into each row: a mask may hide by either value, and gives NaN if it hides everything.
    if (width > 2) {
      part.select(1, 0).fill_(1);
      part.select(1, 1).fill_(0);
    }
    part.div_(form.factor);
  }
  return features;
}

std::string ScriptInputs::text(std::int64_t examples) const {
  std::vector<std::string> parts;
  parts.reserve(forms_.size());
  for (const ArgumentForm& form : forms_) {
    parts.push_back(shown_extents(batch_extents(examples, form.given)));
    if (form.type != at::kFloat) parts.back() += form.type == at::kBool ? " flags" : " integers";
  }
  return joined(parts, " and ");
}

bool ScriptInputs::has_integers() const {
  return std::ranges::any_of(forms_, [](const ArgumentForm& form) { return form.type != at::kFloat; });
}

void ScriptInputs::check_unscaled(const Options& options, const std::string& module) const {
  if (!has_integers() || options.schema().find("data.standardize") == nullptr) return;
  const auto refuse = [&](const char* key) {
    throw ConfigError(std::string(key) + " = " + options.raw(key) + ": would change the integers that " +
                      module + " gets; leave it out");
  };
  if (options.raw("data.standardize") != "false") refuse("data.standardize");
  if (!Normalisation(options).is_identity())
    refuse(options.changed("data.mean") ? "data.mean" : "data.deviation");
}

}  // namespace gossamer
