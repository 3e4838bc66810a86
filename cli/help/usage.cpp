// The texts of --help.
#include <algorithm>
#include <array>

#include "cli/help/help.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::array<CommonFlag, 3> kCommonFlags{{{"-q, --quiet", "less output; twice: errors only"},
                                                  {"-v, --verbose", "more output"},
                                                  {"-h, --help", "this text"}}};

// The settings that --help shows. With the lines above them, they fit a terminal of 80 x 24 characters.
constexpr std::array<CommonFlag, 17> kCommonSettings{{
    {"data.path", "your data; without it, built-in digits"},
    {"data.clients", "number of clients"},
    {"data.partition", "iid, dirichlet, shards, natural, ..."},
    {"model.name", "logistic, mlp, lenet, cnn, resnet18, ..."},
    {"model.file", "your own exported PyTorch module"},
    {"run.rounds", "rounds to train"},
    {"run.name", "results go to runs/NAME"},
    {"cohort.fraction", "fraction of the clients in each round"},
    {"client.optimizer", "sgd, adam, adamw, ..."},
    {"client.lr", "learning rate"},
    {"client.batch_size", "examples per step"},
    {"client.local_steps", "steps per round; 0: whole epochs"},
    {"algorithm.name", "fedavg, fedprox, scaffold, easgd, ..."},
    {"topology.name", "parameter_server, tree, ring, gossip, ..."},
    {"sync.mode", "bsp, ssp, async, buffered"},
    {"compression.up", "eden, one_bit, int8, dgc, ..."},
    {"privacy.placement", "example (DP-SGD), central, ..."},
}};

std::string help_line(const std::string& words, std::size_t width, std::string_view help) {
  return padded("  " + words + "  ", width) + std::string(help) + '\n';
}

std::string help_lines(std::span<const CommonFlag> flags, std::size_t width = 25) {
  std::string text;
  for (const CommonFlag& flag : flags) text += help_line(std::string(flag.words), width, flag.help);
  return text;
}

std::string flag_with_default(const OptionSpec& setting) {
  return "--" + setting.key + " " + setting.default_value;
}

std::string common_settings_help(const OptionSchema& schema) {
  std::string text = "\ncommon settings, with their defaults:\n";
  for (const CommonFlag& common : kCommonSettings) {
    if (const OptionSpec* setting = schema.find(common.words))
      text += help_line(flag_with_default(*setting), 36, common.help);
  }
  return text;
}

std::string flags_help(const CommandSpec& spec) {
  const auto words = [](const CommandFlag& flag) {
    return "    --" + flag.name + (flag.value.empty() ? "" : " " + flag.value);
  };
  std::size_t width = 25;
  for (const CommandFlag& flag : spec.flags) width = std::max(width, words(flag).size() + 4);
  std::string text = "\nflags:\n";
  for (const CommandFlag& flag : spec.flags) text += help_line(words(flag), width, flag.help);
  if (spec.takes_config) text += help_line("    " + std::string(kDryRunFlag.words), width, kDryRunFlag.help);
  return text + help_lines(kCommonFlags, width);
}

}  // namespace

std::span<const CommonFlag> common_flags() { return kCommonFlags; }

std::string synopsis(const CommandSpec& spec) {
  std::string line = "gossamer " + spec.name;
  if (!spec.positional.empty()) {
    const std::string dots = spec.max_positional > 1 ? "..." : "";
    line += spec.min_positional == 0 ? " [" + spec.positional + "]" + dots : " " + spec.positional + dots;
  }
  if (spec.takes_config && !spec.keys_only) line += spec.takes_configs ? " [CONFIG]..." : " [CONFIG]";
  for (const CommandFlag& flag : spec.flags) {
    const std::string words = "--" + flag.name + (flag.value.empty() ? "" : " " + flag.value);
    line += flag.required ? " " + words : " [" + words + "]";
  }
  if (spec.takes_config) line += " [--section.setting VALUE ...]";
  return line;
}

std::string usage(const std::vector<CommandSpec>& specs) {
  std::string text = "gossamer trains one model on many machines.\n\nusage: gossamer COMMAND ...\n";
  std::size_t width = 0;
  for (const CommandSpec& spec : specs) width = std::max(width, spec.name.size() + 4);
  std::string_view group;
  for (const CommandSpec& spec : specs) {
    if (spec.group != group) text += '\n' + spec.group + ":\n";
    group = spec.group;
    text += help_line(spec.name, width, spec.help) + help_line("", width, "$ " + spec.example);
  }
  return text + "\nflags:\n" + help_lines(kCommonFlags) + help_lines({&kVersionFlag, 1}) +
         "\ngossamer COMMAND --help describes a command. Every setting has a default.\n";
}

std::string command_usage(const CommandSpec& spec, const OptionSchema& schema) {
  std::string text = synopsis(spec) + "\n    " + spec.help + "\n\n$ " + spec.example + '\n';
  if (spec.name == "simulate" || spec.name == "train" || spec.name == "server")
    text += common_settings_help(schema);
  text += flags_help(spec);
  if (!spec.takes_config) return text;
  text += "\nall settings, with their defaults (in a configuration file: [section], then name = value):\n";
  for (const OptionSpec& setting : schema.specs())
    text += help_line(flag_with_default(setting), 47, setting.help);
  return text;
}

}  // namespace gossamer
