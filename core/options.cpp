#include "core/options.h"
#include "core/checksum.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <stdexcept>

#include "core/error.h"
#include "core/settings/ini.h"
#include "core/settings/key_hint.h"
#include "core/settings/key_scope.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

std::optional<bool> parse_flag(std::string_view value) {
  std::string text(value);  // Python writes True
  std::ranges::transform(text, text.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (text == "true" || text == "on" || text == "yes" || text == "1") return true;
  if (text == "false" || text == "off" || text == "no" || text == "0") return false;
  return std::nullopt;
}

std::string range_of(const OptionSpec& spec) {
  std::string range = spec.kind == OptionKind::integer ? "an integer" : "a number";
  if (std::isfinite(spec.minimum)) {
    range += (spec.minimum_excluded ? " above " : " of at least ") + shortest(spec.minimum);
  }
  if (std::isfinite(spec.maximum)) {
    range += (std::isfinite(spec.minimum) ? " and at most " : " of at most ") + shortest(spec.maximum);
  }
  return spec.may_be_infinite ? range + ", or inf" : range;
}

[[noreturn]] void refuse(const OptionSpec& spec, std::string_view value, const std::string& accepted) {
  throw ConfigError(spec.key + " = " + std::string(value) + ": expected " + accepted);
}

void check_range(const OptionSpec& spec, std::string_view value, double number) {
  const bool low = spec.minimum_excluded ? number <= spec.minimum : number < spec.minimum;
  const bool usable = std::isfinite(number) || (spec.may_be_infinite && number > 0);
  if (low || number > spec.maximum || !usable) refuse(spec, value, range_of(spec));
}

// The canonical text of a value, so that equal configurations have equal digests and INI files.
std::string canonical(const OptionSpec& spec, std::string_view value) {
  switch (spec.kind) {
    case OptionKind::integer: {
      const auto number = parse_number<std::int64_t>(value);
      if (!number) refuse(spec, value, range_of(spec));
      check_range(spec, value, static_cast<double>(*number));
      return std::to_string(*number);
    }
    case OptionKind::real: {
      const auto number = parse_number<double>(value);
      if (!number) refuse(spec, value, range_of(spec));
      check_range(spec, value, *number);
      return shortest(*number);
    }
    case OptionKind::flag: {
      const auto flag = parse_flag(value);
      if (!flag && std::ranges::find(spec.choices, value) != spec.choices.end()) return std::string(value);
      if (!flag)
        refuse(spec, value,
               spec.choices.empty() ? "true or false" : "true, false or " + joined(spec.choices));
      return *flag ? "true" : "false";
    }
    case OptionKind::text:
      break;
  }
  if (!spec.choices.empty() && std::ranges::find(spec.choices, value) == spec.choices.end()) {
    refuse(spec, value,
           "one of " + joined(spec.choices) + " (nearest: " + nearest_word(value, spec.choices) + ")");
  }
  return std::string(value);
}

// It has to come back from the run's config.ini as it is.
void check_app_setting(std::string_view key, std::string_view value) {
  constexpr std::size_t kMostBytes = 4000;
  const auto is_of_name = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-'; };
  if (key.ends_with('.') || !std::ranges::all_of(key, is_of_name))
    throw ConfigError(std::string(key) + ": expected a name of letters, digits, _ and - after app.");
  if (key.size() + value.size() > kMostBytes || value.find_first_of("\r\n") != std::string_view::npos)
    throw ConfigError(std::string(key) + ": expected one line of at most 4,000 bytes as its value");
}

Options::Guess parse_guess(const OptionSchema& schema, std::string_view name, std::string_view value) {
  const std::string rest(name.substr(name.find('.') + 1));
  const std::string section = rest.substr(0, rest.find('.'));
  std::vector<std::string> sections{"client", "cohort", "steps", "async"};
  if (const OptionSpec* optimizer = schema.find("client.optimizer"))
    sections.insert(sections.end(), optimizer->choices.begin(), optimizer->choices.end());
  const std::string given = std::string(name) + " = " + std::string(value);
  if (std::ranges::find(sections, section) == sections.end())
    throw ConfigError(given + ": expected one of " + joined(sections) + " after guess.");
  const bool is_general = section == "client" || section == "cohort";
  const std::string key = is_general ? rest : (section == "async" ? "sync" : "client") + rest.substr(section.size());
  const OptionSpec* spec = schema.find(key);
  if (spec == nullptr)
    throw ConfigError(given + ": unknown setting " + key + "; the nearest known one is " + schema.nearest(key));
  return {is_general ? "" : section, key, canonical(*spec, value)};
}

OptionSpec option(std::string key, OptionKind kind, std::string default_value, std::string help) {
  OptionSpec spec;
  spec.key = std::move(key);
  spec.kind = kind;
  spec.default_value = std::move(default_value);
  spec.help = std::move(help);
  return spec;
}

}  // namespace

OptionSpec OptionSpec::at_least(double bound) && {
  minimum = bound;
  return std::move(*this);
}
OptionSpec OptionSpec::above(double bound) && {
  minimum = bound;
  minimum_excluded = true;
  return std::move(*this);
}
OptionSpec OptionSpec::at_most(double bound) && {
  maximum = bound;
  return std::move(*this);
}
OptionSpec OptionSpec::or_infinite() && {
  may_be_infinite = true;
  return std::move(*this);
}
OptionSpec OptionSpec::one_of(std::vector<std::string> values) && {
  choices = std::move(values);
  return std::move(*this);
}
OptionSpec OptionSpec::newer() && {
  is_new = true;
  return std::move(*this);
}
OptionSpec OptionSpec::local() && {
  is_local = true;
  return std::move(*this);
}
OptionSpec OptionSpec::shared() && {
  scope = Scope::shared;
  return std::move(*this);
}
OptionSpec OptionSpec::by_default() && {
  scope = Scope::by_default;
  return std::move(*this);
}
OptionSpec OptionSpec::path(FileUse use) && {
  file_use = use;
  return std::move(*this);
}
OptionSpec OptionSpec::in(Mode honouring) && {
  modes = honouring;
  return std::move(*this);
}

OptionSpec text_option(std::string key, std::string default_value, std::string help) {
  return option(std::move(key), OptionKind::text, std::move(default_value), std::move(help));
}
OptionSpec integer_option(std::string key, std::int64_t default_value, std::string help) {
  return option(std::move(key), OptionKind::integer, std::to_string(default_value), std::move(help));
}
OptionSpec real_option(std::string key, double default_value, std::string help) {
  return option(std::move(key), OptionKind::real, shortest(default_value), std::move(help));
}
OptionSpec flag_option(std::string key, bool default_value, std::string help) {
  return option(std::move(key), OptionKind::flag, default_value ? "true" : "false", std::move(help));
}

void OptionSchema::add(OptionSpec spec) {
  if (const OptionSpec* chooser = spec.choosers.empty() ? nullptr : find(spec.choosers.front()))
    spec.modes = spec.modes | chooser->modes;
  const auto [at, is_new] = index_.emplace(spec.key, specs_.size());
  if (!is_new) {
    OptionSpec& first = specs_[at->second];
    const bool shared = !spec.method.empty() && spec.method == first.method &&
                        std::ranges::find(first.choosers, spec.choosers.front()) == first.choosers.end();
    if (!shared) throw std::logic_error("option " + spec.key + " is declared twice");
    first.choosers.push_back(spec.choosers.front());
    return;
  }
  specs_.push_back(std::move(spec));
}

const OptionSpec* OptionSchema::find(std::string_view key) const {
  const auto found = index_.find(key);
  return found == index_.end() ? nullptr : &specs_[found->second];
}

const std::string& OptionSchema::nearest(std::string_view key) const {
  std::vector<std::string> keys;
  for (const OptionSpec& spec : specs_) keys.push_back(spec.key);
  return find(nearest_key(key, keys))->key;
}

Options::Options(std::shared_ptr<const OptionSchema> schema) : schema_(std::move(schema)) {
  for (const OptionSpec& spec : schema_->specs())
    values_.push_back({spec.default_value, spec.default_value, false});
}

void Options::set(std::string_view key, std::string_view value) { set(key, value, {Origin::fitted}); }

void Options::set(std::string_view key, std::string_view value, Source source) {
  if (is_app_key(key)) {
    check_app_setting(key, value);
    app_[std::string(key)] = value;
    return;
  }
  if (is_guess_key(key)) {
    Guess guess = parse_guess(*schema_, key, value);
    std::erase_if(guesses_, [&](const Guess& old) { return old.condition == guess.condition && old.key == guess.key; });
    guesses_.push_back(std::move(guess));
    return;
  }
  const OptionSpec* spec = schema_->find(key);
  if (spec == nullptr) {
    throw ConfigError(std::string(key) + " = " + std::string(value) +
                      ": unknown setting; the nearest known one is " + schema_->nearest(key));
  }
  Value& set = values_[index_of(key)];
  std::string text = canonical(*spec, value);
  set.is_stored = false;
  if (text != set.text || set.source.origin == Origin::by_default) set.source = std::move(source);
  set.text = std::move(text);
  set.given = true;
}

void Options::fit(std::string_view key, std::string_view value, std::string reason) {
  set(key, value, {Origin::fitted, std::move(reason)});
}

void Options::set_input(std::string_view key, std::string_view value, Origin origin) {
  const bool is_new = is_app_key(key) && !app_.contains(std::string(key));  // a file may have very many
  set(key, value);
  Input input{std::string(key), std::string(value), origin};
  if (schema_->find(key) != nullptr) {
    Value& set = values_[index_of(key)];
    set.source = {origin};
    input.value = set.text;
  }
  if (!is_new) std::erase_if(inputs_, [&](const Input& old) { return old.key == input.key; });
  inputs_.push_back(std::move(input));
}

void Options::set_stored(std::string_view key, std::string_view value, Source source) {
  set(key, value, std::move(source));
  values_[index_of(key)].is_stored = true;
}

void Options::preset(std::string_view key, std::string_view value, std::string_view reason) {
  const std::string before = raw(key);
  const bool was_given = given(key);
  set(key, value, {Origin::required, "by " + std::string(reason)});
  values_[index_of(key)].default_text = raw(key);
  if (was_given && before != raw(key)) {
    throw ConfigError(std::string(key) + " = " + before + ": " + std::string(reason) + " means " +
                      std::string(key) + " = " + raw(key));
  }
}

void Options::set_default(std::string_view key, std::string_view value, std::string reason) {
  const OptionSpec& spec = *schema_->find(key);
  Value& current = values_[index_of(key)];
  const bool is_stored_default = current.source.origin != Origin::given && current.text == canonical(spec, value);
  if (current.given && !spec.is_new && !is_stored_default) return;
  current.default_text = canonical(spec, value);
  if (current.given) return;
  current.text = current.default_text;
  current.source = {Origin::fitted, std::move(reason)};
}

void Options::reset(std::string_view key, std::string_view value, std::string reason) {
  values_[index_of(key)].given = false;
  set_default(key, value, std::move(reason));
}

void Options::unset(std::string_view key) {
  const std::size_t index = index_of(key);
  const OptionSpec& spec = schema_->specs()[index];
  values_[index] = {spec.default_value, spec.default_value};
  std::erase_if(inputs_, [&](const Input& input) { return input.key == spec.key; });
}

void Options::forget_stored() {
  for (const OptionSpec& spec : schema_->specs()) {
    if (!is_stored(spec.key)) continue;
    values_[index_of(spec.key)] = {spec.default_value, spec.default_value};
    if (const Input* input = find_input(spec.key)) set(spec.key, input->value, {input->origin});
  }
}

void Options::check_methods() const {
  for (std::size_t i = 0; i < values_.size(); ++i) {
    const OptionSpec& spec = schema_->specs()[i];
    if (values_[i].given && values_[i].source.origin != Origin::guessed && !applies(spec)) {
      std::string wanted, found;
      for (const std::string& chooser : spec.choosers) {
        wanted += (wanted.empty() ? "" : " or ") + chooser + " = " + spec.method;
        found += (found.empty() ? "" : " and ") + chooser + " = " + raw(chooser);
      }
      throw ConfigError(spec.key + " = " + values_[i].text + ": only used with " + wanted + ", but " + found);
    }
  }
}

const std::string& Options::text(std::string_view key) const {
  spec_of(key, OptionKind::text);
  return raw(key);
}
std::int64_t Options::integer(std::string_view key) const {
  spec_of(key, OptionKind::integer);
  return *parse_number<std::int64_t>(raw(key));
}
double Options::real(std::string_view key) const {
  spec_of(key, OptionKind::real);
  return *parse_number<double>(raw(key));
}
bool Options::flag(std::string_view key) const {
  spec_of(key, OptionKind::flag);
  return raw(key) == "true";
}
bool Options::given(std::string_view key) const { return values_[index_of(key)].given; }
const Source& Options::source(std::string_view key) const { return values_[index_of(key)].source; }
bool Options::is_stored(std::string_view key) const { return values_[index_of(key)].is_stored; }
bool Options::changed(std::string_view key) const {
  return given(key) && raw(key) != values_[index_of(key)].default_text;
}
bool Options::chosen(std::string_view key) const {
  const Input* const input = find_input(key);
  return changed(key) || (input != nullptr && input->origin == Origin::given);
}

const Options::Input* Options::find_input(std::string_view key) const {
  const auto found = std::ranges::find(inputs_, key, &Input::key);
  return found == inputs_.end() ? nullptr : &*found;
}

std::string Options::to_ini() const {
  IniWriter ini;
  for (const OptionSpec& spec : schema_->specs()) {
    if (applies(spec)) ini.add(spec.key, raw(spec.key));
  }
  for (const auto& [key, value] : app_) ini.add(key, value);
  return ini.text("\n");
}

std::uint64_t Options::digest() const {
  std::string described;
  for (std::size_t i = 0; i < values_.size(); ++i) {
    const OptionSpec& spec = schema_->specs()[i];
    if (!is_in_digest(spec) || !applies(spec)) continue;
    if (spec.is_new && values_[i].text == values_[i].default_text) continue;
    // A run that has gained or lost sites keeps its digest.
    const bool has_first = spec.key == "data.clients" && schema_->find("data.first_clients") != nullptr &&
                           raw("data.first_clients") != "0";
    described += spec.key + '=' + (has_first ? raw("data.first_clients") : values_[i].text) + '\n';
  }
  for (const auto& [key, value] : app_) described += key + '=' + value + '\n';
  return checksum_of(described);
}

const OptionSpec& Options::spec_of(std::string_view key, OptionKind kind) const {
  const OptionSpec* spec = schema_->find(key);
  if (spec == nullptr || spec->kind != kind)
    throw std::logic_error("no option " + std::string(key) + " of that type");
  return *spec;
}

std::size_t Options::index_of(std::string_view key) const {
  const OptionSpec* spec = schema_->find(key);
  if (spec == nullptr) throw std::logic_error("no option " + std::string(key));
  return static_cast<std::size_t>(spec - schema_->specs().data());
}

const std::string& Options::raw(std::string_view key) const { return values_[index_of(key)].text; }

bool Options::applies(const OptionSpec& spec) const {
  return spec.choosers.empty() || std::ranges::any_of(spec.choosers, [&](const std::string& chooser) {
           // topology.tree.sync lists a method for each level.
           const std::string& value = raw(chooser);
           return value == spec.method || (value.contains(',') && std::ranges::contains(split(value), spec.method));
         });
}

}  // namespace gossamer
