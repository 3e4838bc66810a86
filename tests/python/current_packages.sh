#!/usr/bin/env bash
# Makes or updates a virtual environment with the current versions of requirements.txt.
#   current_packages.sh FOLDER
set -euo pipefail
[[ -x $1/bin/pip ]] || /usr/bin/python3 -m venv "$1"
"$1/bin/pip" install --quiet --upgrade --requirement "$(dirname "$0")/requirements.txt"
"$1/bin/pip" list
