"""python -m gossamer: the commands for sites and their operator, as in the CLI."""

import ctypes
import sys

from . import errors
from .library import decoded, encoded, library, c_string_array

_USAGE = """usage: python -m gossamer COMMAND

  enrol DIR --client.id K --server.connect ADDRESS --security.server_key FILE [--section.setting VALUE]...
                        at a site: makes its keys and DIR/site.ini, and prints its public line
  admit DIR [LINE]...   at the server: admits sites by their lines; without one, makes the server's keys
  revoke DIR K...       at the server: takes sites' keys away
  check [ADDRESS] [CONFIG] [--section.setting VALUE]...
                        at a site: tries each step of joining a run, and names the first that fails
  audit FILE...         sums up sites' records, and checks them against a run's folder or a model"""


def _split_arguments(command: str, arguments: list[str]) -> tuple[list[str], list[str]]:
    words: list[str] = []
    settings: list[str] = []
    while arguments:
        argument = arguments.pop(0)
        if not argument.startswith("--"):
            if command == "check" and "://" not in argument:
                settings.insert(0, f"config={argument}")
            else:
                words.append(argument)
        elif command not in ("check", "enrol"):
            raise errors.UsageError(f"{argument}: {command} takes no flags")
        elif "=" in argument:
            settings.append(argument[2:])
        else:
            has_value = bool(arguments) and not arguments[0].startswith("--")
            settings.append(f"{argument[2:]}={arguments.pop(0) if has_value else 'true'}")
    return words, settings


def main() -> None:
    command, *arguments = sys.argv[1:] or ["--help"]
    if {"-h", "--help"} & {command, *arguments}:
        return print(_USAGE)
    output = ctypes.c_char_p()
    try:
        words, settings = map(c_string_array, _split_arguments(command, arguments))
        try:
            library().gossamer_command(encoded(command), words, len(words), settings, len(settings),
                                       ctypes.byref(output))
        finally:
            print(decoded(output.value or b""), end="", flush=True)
    except errors.Error as error:
        errors.exit_with(error)


if __name__ == "__main__":
    main()
