#!/usr/bin/env bash
# Makes a virtual environment with the versions of pinned.txt. A complete one has a copy of that file, and is left alone.
#   pinned_packages.sh FOLDER
set -euo pipefail
here=$(dirname "$0")
mkdir -p "$1"
exec 9>"$1.lock"  # clones share the folder
flock 9
wanted=$(/usr/bin/python3 --version && cat "$here/pinned.txt")
[[ ! -f $1/pinned.txt || $(<"$1/pinned.txt") != "$wanted" ]] || exit 0
echo "Installing the packages of tests/python/pinned.txt into $1"
/usr/bin/python3 -m venv --clear "$1"
"$here/current_packages.sh" "$1" --compile-bytecode --requirement "$here/pinned.txt"
echo "$wanted" >"$1/pinned.txt"
