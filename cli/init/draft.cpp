#include "cli/init/draft.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/settings/config_file.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "engine/defaults/guesses.h"
#include "engine/settings/configuration.h"

namespace gossamer::init {
namespace {

// Returns a setting's INI section: its first part, or its first two for [guess.NAME].
std::string section_of(const std::string& key) {
  return key.substr(0, key.find('.', Options::is_guess_key(key) ? key.find('.') + 1 : 0));
}

}  // namespace

Draft::Draft(Options given) : given_(std::move(given)) {}

void Draft::put(Setting setting) {
  const auto found = std::ranges::find(settings_, setting.key, &Setting::key);
  if (found == settings_.end()) {
    settings_.push_back(std::move(setting));
  } else {
    *found = std::move(setting);
  }
}

void Draft::put_unless_given(Setting setting) {
  if (given_.given(setting.key)) setting = {setting.key, given_.raw(setting.key), ""};
  put(std::move(setting));
}

void Draft::guess(const std::string& key, std::string value, std::string comment) {
  put_unless_given({key, std::move(value), std::move(comment)});
}

void Draft::override_setting(const std::string& key, std::string value, std::string comment) {
  put({key, std::move(value), std::move(comment)});
}

void Draft::add_commented_out(const std::string& key, std::string value, std::string comment) {
  put_unless_given({key, std::move(value), std::move(comment), State::suggested});
}

void Draft::guess_with_fallback(const std::string& key, std::string value, std::string comment) {
  put_unless_given({key, std::move(value), std::move(comment), State::preferred});
}

void Draft::add_run_time_guess(Options::Guess guess, std::string comment) {
  // Keep the guessed momentum even if the user gives one, since the guessed rate is relative to it.
  if (given_.given(guess.key) && guess.key != "client.momentum") return;
  const std::string name =
      guess.condition.empty() ? guess.key : guess.condition + guess.key.substr(guess.key.find('.'));
  put({"guess." + name, std::move(guess.value), std::move(comment)});
}

Options Draft::options() const {
  Options options = given_;
  for (const Setting& setting : settings_) {
    if (setting.state != State::suggested) options.set(setting.key, setting.value);
  }
  return options;
}

Options Draft::resolve(Options loaded) {
  for (const Setting& setting : settings_) {
    if (setting.state == State::preferred || Options::is_guess_key(setting.key))
      loaded.set_input(setting.key, setting.value, Origin::guessed);
  }
  gossamer::resolve(loaded);
  for (Setting& setting : settings_) {
    if (setting.state == State::preferred && is_withdrawn(loaded, setting.key))
      setting = {setting.key, loaded.raw(setting.key), "", State::preferred};
  }
  std::erase_if(settings_, [&](const Setting& setting) {
    return setting.state == State::preferred &&
           (!loaded.given(setting.key) || !loaded.applies(*loaded.schema().find(setting.key)));
  });
  return loaded;
}

std::string Draft::text(const std::string& heading) const {
  std::vector<Setting> all = settings_;
  for (const OptionSpec& spec : given_.schema().specs()) {
    if (given_.given(spec.key) && !std::ranges::contains(all, spec.key, &Setting::key))
      all.push_back({spec.key, given_.raw(spec.key), ""});
  }
  for (const auto& [key, value] : given_.app()) all.push_back({key, value, ""});
  std::vector<std::string> sections{"run", "data", "model", "client"};
  for (const Setting& setting : all) {
    if (!std::ranges::contains(sections, section_of(setting.key)))
      sections.push_back(section_of(setting.key));
  }
  const auto guesses = std::ranges::stable_partition(sections, std::not_fn(Options::is_guess_key));
  std::string text = "# " + printable(heading) + '\n';
  for (const std::string& section : sections) {
    if (!guesses.empty() && section == guesses.front())
      text +=
          "\n# Guesses, which you may edit. They yield to flags, to the sections above and to "
          "algorithm.name.\n"
          "# A section with the name of an optimizer counts only with that client.optimizer.\n";
    std::string lines;
    for (const Setting& setting : all) {
      if (section_of(setting.key) != section) continue;
      if (!setting.comment.empty()) lines.append("# ").append(printable(setting.comment)).append("\n");
      lines.append(setting.state == State::suggested ? "# " : "").append(setting.key, section.size() + 1);
      lines.append(" = ").append(ini_value(setting.value)).append("\n");
    }
    if (!lines.empty()) text.append("\n[").append(section).append("]\n").append(lines);
  }
  const std::vector<IniEntry> entries = parse_ini(text, "");
  std::vector<IniEntry> guessed = entries;
  std::erase_if(guessed, [&](const IniEntry& entry) {
    return Options::is_guess_key(entry.key) || entry.key.starts_with("privacy.") ||
           given_.find_input(entry.key) != nullptr;
  });
  return text + "\n# By these, a run tells the values that gossamer init guessed from yours.\n" +
         checksums_comment(entries, guessed);
}

void Draft::note(const std::string& topic, const std::string& finding) {
  constexpr std::size_t kTopicWidth = 12;
  findings_ += padded(topic, kTopicWidth) + printable(finding) + '\n';
}

std::string shortened_list(std::vector<std::string> words) {
  constexpr std::size_t kMostListed = 12;
  if (words.size() <= kMostListed + 2) return joined(words);
  const std::size_t more = words.size() - kMostListed;
  words.resize(kMostListed);
  return joined(words) + " and " + std::to_string(more) + " more";
}

std::string count_with_noun(std::int64_t count, const std::string& noun) {
  return std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
}

}  // namespace gossamer::init
