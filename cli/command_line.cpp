#include "cli/command_line.h"

#include <algorithm>
#include <array>
#include <boost/program_options.hpp>
#include <optional>
#include <utility>

#include "cli/help/help.h"
#include "core/error.h"
#include "core/settings/key_hint.h"
#include "core/text/text.h"
#include "engine/settings/given_settings.h"

namespace gossamer {
namespace {

namespace po = boost::program_options;

constexpr std::array<std::string_view, 5> kSwitches{"help", "version", "dry-run", "quiet", "verbose"};

std::string joined_names(const std::vector<CommandSpec>& specs) {
  std::string names;
  for (const CommandSpec& spec : specs) names += (names.empty() ? "" : ", ") + spec.name;
  return names;
}

const CommandSpec& find_command(const std::vector<CommandSpec>& specs, std::string_view name) {
  const auto found = std::ranges::find(specs, name, &CommandSpec::name);
  if (found != specs.end()) return *found;
  std::vector<std::string> names;
  for (const CommandSpec& spec : specs) names.push_back(spec.name);
  throw ConfigError("unknown command " + std::string(name) + "; the nearest is " + nearest_word(name, names) +
                    " (commands: " + joined_names(specs) + ")");
}

std::string_view long_name(char letter, const std::string& word) {
  switch (letter) {
    case 'h':
      return "help";
    case 'q':
      return "quiet";
    case 'v':
      return "verbose";
    case 'V':
      return "version";
    default:
      throw ConfigError(word + ": unknown flag; flags of one letter are -h, -q, -v and -V");
  }
}

// What one --word means for this command.
enum class WordKind { on_off_switch, flag_key, valued };

class Grammar {
 public:
  Grammar(const CommandSpec* command, const OptionSchema& schema) : command_(command), schema_(schema) {}

  WordKind kind_of(const std::string& name) const {
    if (std::ranges::find(kSwitches, name) != kSwitches.end()) {
      if (name != "dry-run" || takes_config()) return WordKind::on_off_switch;
    }
    if (const CommandFlag* flag = command_flag(name)) {
      return flag->value.empty() ? WordKind::on_off_switch : WordKind::valued;
    }
    if (takes_config() && (Options::is_app_key(name) || Options::is_guess_key(name))) return WordKind::valued;
    const OptionSpec* key = takes_config() ? schema_.find(name) : nullptr;
    if (key == nullptr) refuse(name);
    return key->kind == OptionKind::flag ? WordKind::flag_key : WordKind::valued;
  }

  // Whether a word behind this true-or-false key is its value.
  bool is_flag_value(const std::string& name, const std::string& word) const {
    constexpr std::array<std::string_view, 8> kWords{"true", "false", "on", "off", "yes", "no", "1", "0"};
    const std::vector<std::string>& further = schema_.find(name)->choices;
    return std::ranges::find(kWords, word) != kWords.end() ||
           std::ranges::find(further, word) != further.end();
  }

  const CommandFlag* command_flag(const std::string& name) const {
    if (command_ == nullptr) return nullptr;
    const auto found = std::ranges::find(command_->flags, name, &CommandFlag::name);
    return found == command_->flags.end() ? nullptr : &*found;
  }

 private:
  bool takes_config() const { return command_ != nullptr && command_->takes_config; }

  [[noreturn]] void refuse(const std::string& name) const {
    std::vector<std::string> known(kSwitches.begin(), kSwitches.end());
    if (command_ != nullptr) {
      for (const CommandFlag& flag : command_->flags) known.push_back(flag.name);
    }
    if (takes_config()) {
      for (const OptionSpec& spec : schema_.specs()) known.push_back(spec.key);
    }
    throw ConfigError("--" + name + ": unknown setting" +
                      (command_ != nullptr ? " for gossamer " + command_->name : std::string()) +
                      "; the nearest known one is --" + nearest_key(name, known));
  }

  const CommandSpec* command_;
  const OptionSchema& schema_;
};

// Takes a flag with its value, if it has one, off the front: `-q`, `-vv`, `--name`, `--name=value` or `--name
// value`. Boost.Program_options calls this for every word; on its own it would take a negative number for a
// flag, and would not let the value of a true-or-false key be left out.
std::vector<po::option> take_flag(const Grammar& grammar, std::vector<std::string>& words) {
  std::vector<po::option> taken;
  const std::string word = words.front();
  if (word.size() < 2 || word.front() != '-' || word == "--") return taken;
  words.erase(words.begin());
  const auto take = [&](const std::string& name, const std::string& value) {
    taken.emplace_back(name, std::vector<std::string>{value});
  };
  if (word[1] != '-') {
    for (const char letter : word.substr(1)) take(std::string(long_name(letter, word)), "true");
    return taken;
  }
  const std::size_t equals = word.find('=');
  const std::string name = word.substr(2, equals == std::string::npos ? equals : equals - 2);
  const bool has_value = equals != std::string::npos;
  const std::string value = has_value ? word.substr(equals + 1) : "true";
  const auto take_next = [&] {
    take(name, words.front());
    words.erase(words.begin());
  };
  switch (grammar.kind_of(name)) {
    case WordKind::on_off_switch:
      if (has_value) throw ConfigError("--" + name + " = " + value + ": this flag takes no value");
      take(name, value);
      break;
    case WordKind::flag_key:
      if (!has_value && !words.empty() && grammar.is_flag_value(name, words.front())) {
        take_next();
      } else {
        take(name, value);
      }
      break;
    case WordKind::valued:
      if (has_value) {
        take(name, value);
      } else if (words.empty() || words.front().starts_with("--")) {
        // A value that begins with two dashes has to be written --name=--value.
        throw ConfigError("--" + name + ": a value is missing");
      } else {
        take_next();
      }
      break;
  }
  return taken;
}

po::parsed_options parse_words(const std::vector<std::string>& arguments, const Grammar& grammar) {
  po::options_description known;
  known.add_options()("word", po::value<std::vector<std::string>>());
  po::positional_options_description words;
  words.add("word", -1);
  return po::command_line_parser(arguments)
      .options(known)
      .positional(words)
      .style(po::command_line_style::allow_long | po::command_line_style::long_allow_adjacent)
      .extra_style_parser([&](std::vector<std::string>& rest) { return take_flag(grammar, rest); })
      .allow_unregistered()
      .run();
}

// Control characters in a value could not be written to config.ini and read back.
void check_value(const std::string& key, const std::string& value) {
  if (std::ranges::any_of(value, [](unsigned char c) { return c < 0x20 || c == 0x7F; })) {
    throw ConfigError("--" + key + ": the value holds a control character; expected plain text");
  }
}

ConfigUse config_use_of(const std::string& command) {
  if (command == "simulate" || command == "train" || command == "server") return ConfigUse::run_in_place;
  const bool joins = command == "client" || command == "clients" || command == "check" || command == "edge";
  return joins ? ConfigUse::site : ConfigUse::model;
}

std::size_t command_position(const std::vector<std::string>& arguments) {
  const auto found =
      std::ranges::find_if(arguments, [](const std::string& word) { return !word.starts_with('-'); });
  return static_cast<std::size_t>(found - arguments.begin());
}

}  // namespace

CommandLine parse_command_line(const std::vector<std::string>& arguments,
                               const std::vector<CommandSpec>& specs,
                               std::shared_ptr<const OptionSchema> schema) {
  // `gossamer help COMMAND` and `gossamer version`, as other programs have them.
  if (!arguments.empty() && (arguments[0] == "help" || arguments[0] == "version")) {
    std::vector<std::string> flags(arguments.begin() + 1, arguments.end());
    flags.push_back("--" + arguments[0]);
    return parse_command_line(flags, specs, std::move(schema));
  }
  CommandLine line{.command = {}, .options = Options(schema), .extra = {}, .positional = {}};
  const std::size_t position = command_position(arguments);
  const CommandSpec* command =
      position < arguments.size() ? &find_command(specs, arguments[position]) : nullptr;
  const Grammar grammar(command, *schema);

  std::vector<std::string> words = arguments;
  if (command != nullptr) {
    line.command = command->name;
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(position));
  }
  Flags keys;
  bool is_verbose = false;
  for (const po::option& option : parse_words(words, grammar).options) {
    const std::string& name = option.string_key;
    const std::string value = option.value.empty() ? "" : option.value.front();
    if (option.position_key >= 0) {
      line.positional.push_back(value);
    } else if (name == "help") {
      line.help = true;
    } else if (name == "version") {
      line.version = true;
    } else if (name == "dry-run") {
      line.dry_run = true;
    } else if (name == "quiet") {
      --line.verbosity;
    } else if (name == "verbose") {
      ++line.verbosity;
      is_verbose = true;
    } else if (grammar.command_flag(name) != nullptr) {
      line.extra[name] = value;
      line.all_extra[name].push_back(value);
    } else {
      check_value(name, value);
      keys.emplace_back(name, value);
    }
  }
  if (line.dry_run && is_verbose) line.verbosity = std::max(line.verbosity, 1);  // every value, also after -q
  if (line.help || line.version) return line;
  if (command == nullptr) throw ConfigError("a command is missing; expected one of " + joined_names(specs));

  std::size_t own = command->min_positional;
  if (command->positional == "ADDRESS") {  // it may be left out
    const auto files = std::ranges::stable_partition(
        line.positional, [](const std::string& word) { return word.find("://") != word.npos; });
    own = line.positional.size() - files.size();
  }
  std::vector<std::string> configs;
  while (command->takes_config && !command->keys_only && line.positional.size() > own &&
         (configs.empty() || command->takes_configs)) {
    configs.push_back(line.positional[own]);
    line.positional.erase(line.positional.begin() + static_cast<std::ptrdiff_t>(own));
  }
  if (line.positional.size() < command->min_positional) {
    throw ConfigError("gossamer " + command->name + ": " + command->positional +
                      " is missing; usage: " + synopsis(*command));
  }
  if (line.positional.size() > command->max_positional) {
    throw ConfigError("gossamer " + command->name + ": unexpected word " +
                      line.positional[command->max_positional] + "; usage: " + synopsis(*command));
  }
  for (const CommandFlag& flag : command->flags) {
    if (flag.required && !line.extra.contains(flag.name)) {
      throw ConfigError("gossamer " + command->name + ": --" + flag.name + " " + flag.value + " is missing");
    }
  }
  for (std::size_t i = 0; i < std::max<std::size_t>(configs.size(), 1); ++i) {
    Options& options = i == 0 ? line.options : line.next.emplace_back(schema);
    for (std::string& warning : read_settings(options, i < configs.size() ? std::optional(configs[i]) : std::nullopt, keys, config_use_of(line.command)))
      line.warnings.push_back(std::move(warning));
  }
  return line;
}

std::string usage(const std::vector<CommandSpec>& specs, std::string_view command,
                  const OptionSchema& schema) {
  return command_usage(find_command(specs, command), schema);
}

}  // namespace gossamer
