#include "cli/help/help.h"
#include "core/text.h"

namespace gossamer {
namespace {

// Escapes text for roff, in which a leading dot would begin a macro, and a bare minus sign be a hyphen.
std::string escaped(std::string_view text) {
  std::string roff = text.starts_with('.') || text.starts_with('\'') ? "\\&" : "";
  for (const char c : text) {
    if (c == '\\') {
      roff += "\\e";
    } else if (c == '-') {
      roff += "\\-";
    } else {
      roff += c;
    }
  }
  return roff;
}

std::string heading(std::string_view text) { return ".SH " + std::string(text) + '\n'; }

// Returns `words` in bold, and `help` as an indented paragraph.
std::string entry(std::string_view words, std::string_view help) {
  return ".TP\n\\fB" + escaped(words) + "\\fR\n" + escaped(help) + '\n';
}

std::string command_entry(const CommandSpec& spec) {
  std::string text = entry(synopsis(spec), spec.help) + ".br\n$ " + escaped(spec.example) + '\n';
  if (spec.flags.empty()) return text;
  text += ".RS\n";
  for (const CommandFlag& flag : spec.flags)
    text += entry("--" + flag.name + (flag.value.empty() ? "" : ' ' + flag.value), flag.help);
  return text + ".RE\n";
}

std::string key_entry(const OptionSpec& spec) {
  std::string help = spec.help;
  if (!spec.choices.empty()) help += " (" + joined(spec.choices) + ")";
  if (!spec.method.empty()) help += "; with " + joined(spec.choosers, " or ") + " = " + spec.method;
  return entry(spec.key + " = " + spec.default_value, help);
}

}  // namespace

std::string man_page(const std::vector<CommandSpec>& specs, const OptionSchema& schema) {
  std::string page = ".TH GOSSAMER 1\n" + heading("NAME") +
                     "gossamer \\- train one model on many machines\n" + heading("SYNOPSIS") +
                     "\\fBgossamer\\fR \\fICOMMAND\\fR [...]\n" + heading("COMMANDS");
  for (const CommandSpec& spec : specs) page += command_entry(spec);
  page += heading("FLAGS");
  for (const CommonFlag& flag : common_flags()) page += entry(flag.words, flag.help);
  page += entry(kDryRunFlag.words, std::string(kDryRunFlag.help) + " (commands that take a configuration)");
  page += entry(kVersionFlag.words, kVersionFlag.help);
  page += heading("SETTINGS") +
          "A setting is a line below its section in a configuration file, or \\-\\-section.setting VALUE on "
          "the command line.\nEach has a default.\n";
  for (const OptionSpec& spec : schema.specs()) page += key_entry(spec);
  return page + heading("EXIT STATUS") + entry("0", "done") + entry("2", "bad usage or configuration") +
         entry("3", "the run could not finish") + entry("4", "a file that is missing, corrupt or refused");
}

}  // namespace gossamer
