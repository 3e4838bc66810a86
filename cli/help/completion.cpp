#include "cli/help/help.h"

#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::string_view kScriptBegin = R"(# Completion of gossamer's command line.
_gossamer() {
  local word=$2 before=$3 command= words= i
  # bash takes the = of --key=value for a word of its own.
  if [[ $word == = ]]; then
    word=
  elif [[ $before == = ]]; then
    before=${COMP_WORDS[COMP_CWORD - 2]}
  fi
  for ((i = 1; i < COMP_CWORD; ++i)); do
    if [[ ${COMP_WORDS[i]} != -* ]]; then
      command=${COMP_WORDS[i]}
      break
    fi
  done
)";

constexpr std::string_view kScriptEnd = R"(  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _gossamer gossamer
)";

std::string value_completions(const OptionSpec& spec) {
  std::vector<std::string> values = spec.choices;
  if (spec.kind == OptionKind::flag) values.insert(values.begin(), {"true", "false"});
  return joined(values, " ");
}

std::string flag_completions(const CommandSpec& spec) {
  std::string words = "--help --quiet --verbose";
  if (spec.takes_config) words += " --dry-run";
  for (const CommandFlag& flag : spec.flags) words += " --" + flag.name;
  return words;
}

}  // namespace

std::string bash_completion(const std::vector<CommandSpec>& specs, const OptionSchema& schema) {
  std::string names, commands, keys, values;
  for (const CommandSpec& spec : specs) {
    names += spec.name + ' ';
    commands += "      " + spec.name + ") words='" + flag_completions(spec) + "'" +
                (spec.takes_config ? "$keys" : "") + " ;;\n";
  }
  for (const OptionSpec& spec : schema.specs()) {
    keys += " --" + spec.key;
    if (const std::string accepted = value_completions(spec); !accepted.empty())
      values += "    --" + spec.key + ") words='" + accepted + "' ;;\n";
  }
  return std::string(kScriptBegin) + "  local keys='" + keys + "'\n  case $before in\n" + values +
         "  esac\n"
         "  if [[ -z $command ]]; then\n    words='" +
         names +
         "--help --version'\n"
         "  elif [[ -z $words && $word == -* ]]; then\n    case $command in\n" +
         commands + "    esac\n  fi\n" + std::string(kScriptEnd);
}

}  // namespace gossamer
