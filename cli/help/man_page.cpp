#include "cli/help/help.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Escapes text for roff, in which a leading dot would begin a macro, and a bare minus sign be a hyphen.
std::string escape_roff(std::string_view text) {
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

std::string man_heading(std::string_view text) { return ".SH " + std::string(text) + '\n'; }

// Returns `words` in bold, and `help` as an indented paragraph.
std::string man_entry(std::string_view words, std::string_view help) {
  return ".TP\n\\fB" + escape_roff(words) + "\\fR\n" + escape_roff(help) + '\n';
}

std::string command_entry(const CommandSpec& spec) {
  std::string text = man_entry(synopsis(spec), spec.help) + ".br\n$ " + escape_roff(spec.example) + '\n';
  if (spec.flags.empty()) return text;
  text += ".RS\n";
  for (const CommandFlag& flag : spec.flags)
    text += man_entry("--" + flag.name + (flag.value.empty() ? "" : ' ' + flag.value), flag.help);
  return text + ".RE\n";
}

std::string setting_entry(const OptionSpec& spec) {
  std::string help = spec.help;
  if (!spec.choices.empty()) help += " (" + joined(spec.choices) + ")";
  if (!spec.method.empty()) help += "; with " + joined(spec.choosers, " or ") + " = " + spec.method;
  return man_entry(spec.key + " = " + spec.default_value, help);
}

}  // namespace

std::string man_page(const std::vector<CommandSpec>& specs, const OptionSchema& schema) {
  std::string page = ".TH GOSSAMER 1\n" + man_heading("NAME") +
                     "gossamer \\- train one model on many machines\n" + man_heading("SYNOPSIS") +
                     "\\fBgossamer\\fR \\fICOMMAND\\fR [...]\n" + man_heading("COMMANDS");
  for (const CommandSpec& spec : specs) page += command_entry(spec);
  page += man_heading("FLAGS");
  for (const CommonFlag& flag : common_flags()) page += man_entry(flag.words, flag.help);
  page +=
      man_entry(kDryRunFlag.words, std::string(kDryRunFlag.help) + " (commands that take a configuration)");
  page += man_entry(kVersionFlag.words, kVersionFlag.help);
  page += man_heading("SETTINGS") +
          "A setting is a line below its section in a configuration file, or \\-\\-section.setting VALUE on "
          "the command line.\nEach has a default.\n";
  for (const OptionSpec& spec : schema.specs()) page += setting_entry(spec);
  return page + man_heading("EXIT STATUS") + man_entry("0", "done") +
         man_entry("2", "bad usage or configuration") + man_entry("3", "the run could not finish") +
         man_entry("4", "a file that is missing, corrupt or refused");
}

}  // namespace gossamer
