#include "cli/experiment/file.h"

#include <algorithm>
#include <initializer_list>

#include "cli/experiment/expression.h"
#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/files.h"
#include "core/settings/ini.h"
#include "core/settings/key_hint.h"
#include "core/text/plain_text.h"

namespace gossamer::experiment {
namespace {

constexpr std::size_t kLargestExperiment = std::size_t{1} << 18U;

bool is_among(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::contains(names, name);
}

// Removes and returns the part of `name` before its first dot, or all of it if it has no dot.
std::string pop_name_prefix(std::string& name) {
  const std::size_t dot = std::min(name.find('.'), name.size());
  std::string part = name.substr(0, dot);
  name.erase(0, dot + 1);
  return part;
}

Setting make_setting(const std::string& name, const std::string& value, const std::string& origin) {
  Setting setting{name, value, Setting::Kind::plain, origin + name + " = " + value};
  if (name.starts_with("each.")) setting.kind = Setting::Kind::each;
  if (name.starts_with("search.")) setting.kind = Setting::Kind::search;
  if (setting.kind != Setting::Kind::plain) pop_name_prefix(setting.name);
  if (std::ranges::any_of(value, [](unsigned char c) { return (c < 0x20 && c != '\t') || c == 0x7F; }))
    throw ConfigError(origin + name + ": the value holds a control character; expected plain text");
  return setting;
}

void add_setting(Section& section, Setting setting) {
  if (const Setting* earlier = section.find(setting.name))
    setting.refuse("it is set already, by " + earlier->place);
  section.settings.push_back(std::move(setting));
}

Section& find_or_add_section(std::vector<Section>& sections, const std::string& kind,
                             const std::string& name) {
  const auto found = std::ranges::find_if(
      sections, [&](const Section& other) { return other.kind == kind && other.name == name; });
  return found != sections.end() ? *found : sections.emplace_back(Section{kind, name});
}

void add_entry(Experiment& experiment, const IniEntry& entry, const OptionSchema& schema) {
  const std::string origin = experiment.file.string() + ":" + std::to_string(entry.line) + ": ";
  const Setting whole = make_setting(entry.key, entry.value, origin);
  std::string rest = entry.key;
  const std::string kind = pop_name_prefix(rest);
  const auto is_in_section = [&](const OptionSpec& spec) { return spec.key.starts_with(kind + "."); };
  // [app] and [guess] are parts of a configuration, but [app.NAME] is a choice of a variable named app.
  const bool is_own = (kind == "app" && !rest.contains('.')) || kind == "guess";
  if (rest.empty() || is_own || whole.kind != Setting::Kind::plain ||
      std::ranges::any_of(schema.specs(), is_in_section))
    return add_setting(experiment.base, whole);
  if (kind == "experiment" || kind == "variables" || kind == "quick")
    return add_setting(kind == "quick" ? experiment.quick : experiment.base,
                       make_setting(rest, entry.value, origin));
  const std::string name = pop_name_prefix(rest);
  if (name.empty() || rest.empty()) {
    whole.refuse(
        "[" + kind +
        "] is not a section; expected [experiment], [variables], [quick], [sweep.NAME], [picture.NAME], "
        "[claim.NAME], [VARIABLE.VALUE] or one of a configuration, as for " +
        schema.nearest(entry.key));
  }
  std::vector<Section>& sections = kind == "sweep"     ? experiment.sweeps
                                   : kind == "picture" ? experiment.pictures
                                   : kind == "claim"   ? experiment.claims
                                                       : experiment.choices;
  add_setting(find_or_add_section(sections, kind, name), make_setting(rest, entry.value, origin));
}

// Checks that a section of a picture or claim has only `known` lines, and all `required` ones.
void check_section_entries(const Section& section, const std::vector<std::string>& known,
                           std::initializer_list<const char*> required) {
  for (const Setting& setting : section.settings) {
    if (setting.kind != Setting::Kind::plain || !is_among(known, setting.name))
      setting.refuse("unknown in a " + section.kind + "; " + expected_one_of(setting.name, known));
  }
  for (const char* name : required) {
    if (section.text(name).empty())
      section.settings.front().refuse("[" + section.kind + "." + section.name + "] lacks the line " + name +
                                      " = ...");
  }
}

void check_setting_name(const Setting& setting, const Experiment& experiment, const OptionSchema& schema) {
  if (!setting.is_run_setting()) {
    if (setting.kind == Setting::Kind::search)
      setting.refuse("expected a setting to search, such as search.client.lr");
    if (!is_among(experiment.variables, setting.name))
      setting.refuse("nothing uses this variable; the nearest known one is " +
                     nearest_word(setting.name, experiment.variables));
    return;
  }
  if (schema.find(setting.name) == nullptr && !Options::is_app_key(setting.name) &&
      !Options::is_guess_key(setting.name))
    setting.refuse("unknown setting; the nearest known one is " + schema.nearest(setting.name));
  if (is_among({"run.out", "run.seeds", "run.resume", "run.overwrite", "client.state_dir"}, setting.name))
    setting.refuse("the experiment decides this; --runs names the folder, and seeds = N the number of seeds");
}

void check_all_setting_names(Experiment& experiment, const OptionSchema& schema) {
  std::vector<const Section*> layers{&experiment.base, &experiment.quick};
  for (const Section& section : experiment.choices) layers.push_back(&section);
  for (const Section& section : experiment.sweeps) layers.push_back(&section);
  std::vector<std::string> defined;
  for (const Section* layer : layers) {
    for (const Setting& setting : layer->settings) {
      if (!setting.is_run_setting()) defined.push_back(setting.name);
      for (std::string& name : names_in_braces(setting.value))
        experiment.in_braces.push_back(std::move(name));
    }
  }
  experiment.variables = {
      "title",         "text",      "label",    "seeds",      "measures",         "columns",
      "search_by",     "search_at", "held_out", "directions", "directions_noise", "download",
      "test_examples", "script"};
  experiment.variables.insert(experiment.variables.end(), experiment.in_braces.begin(),
                              experiment.in_braces.end());
  for (const Section& choice : experiment.choices) {
    if (!is_among(defined, choice.kind)) {
      defined.insert(defined.end(), {"sweep", "picture", "claim"});
      choice.settings.front().refuse("[" + choice.kind + "." + choice.name + "]: the file sets no variable " +
                                     choice.kind + "; the nearest name is " +
                                     nearest_word(choice.kind, defined));
    }
    experiment.variables.push_back(choice.kind);
  }
  for (const Section* layer : layers) {
    const bool is_quick = layer == &experiment.quick;
    for (const Setting& setting : layer->settings) {
      if (is_quick && (setting.name == "only" || setting.name == "claims")) continue;
      check_setting_name(setting, experiment, schema);
      if (setting.kind == Setting::Kind::each && !is_quick && layer->kind != "sweep")
        setting.refuse("expected under [sweep.NAME]");
    }
  }
}

}  // namespace

void Setting::refuse(const std::string& reason) const { throw ConfigError(place + ": " + reason); }

const Setting* Section::find(std::string_view setting) const {
  const auto found = std::ranges::find(settings, setting, &Setting::name);
  return found == settings.end() ? nullptr : &*found;
}

std::string Section::text(std::string_view setting) const {
  const Setting* found = find(setting);
  return found == nullptr ? std::string() : found->value;
}

std::vector<std::string> names_of(const std::vector<Section>& sections) {
  std::vector<std::string> names;
  names.reserve(sections.size());
  for (const Section& section : sections) names.push_back(section.name);
  return names;
}

Experiment parse_experiment(std::string_view text, const std::filesystem::path& file,
                            const OptionSchema& schema) {
  Experiment experiment{file};
  for (const IniEntry& entry : parse_ini(text, file.string())) add_entry(experiment, entry, schema);
  check_all_setting_names(experiment, schema);
  for (const Section& picture : experiment.pictures)
    check_section_entries(picture, {"title", "of", "show", "x", "y", "x_range", "y_range", "log", "panels"},
                          {"of"});
  for (const Section& claim : experiment.claims)
    check_section_entries(claim, {"text", "paper", "measure", "expect", "tolerance", "known_to_fail"},
                          {"expect"});
  if (experiment.sweeps.empty())
    throw ConfigError(file.string() +
                      ": no sweep; expected a section [sweep.NAME] with a line such as "
                      "each.client.lr = 0.01, 0.1");
  return experiment;
}

Experiment read_experiment(const std::filesystem::path& file, const OptionSchema& schema) {
  std::string text;
  try {
    text = plain_text(read_text(file, kLargestExperiment));
  } catch (const FileError& error) {
    throw ConfigError(std::string("experiment: ") + error.what());
  }
  return parse_experiment(text, file, schema);
}

std::vector<Setting> parse_settings(std::string_view text, const Experiment& experiment,
                                    const OptionSchema& schema) {
  std::vector<std::string> pairs;
  for (const std::string& word : split_and_trim(text, " \t\n")) {
    if (word.contains('=')) {
      pairs.push_back(word);
    } else if (pairs.empty()) {
      throw ConfigError("--set " + word + ": expected NAME=VALUE");
    } else {
      pairs.back() += " " + word;
    }
  }
  std::vector<Setting> settings;
  for (const std::string& pair : pairs) {
    const std::size_t equals = pair.find('=');
    settings.push_back(make_setting(pair.substr(0, equals), pair.substr(equals + 1), "--set "));
    check_setting_name(settings.back(), experiment, schema);
  }
  return settings;
}

}  // namespace gossamer::experiment
