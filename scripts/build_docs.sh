#!/usr/bin/env bash
# Builds the manual as a site with search. A dead link, a dead anchor or a page outside the navigation is an error.
# The first call installs scripts/manual/requirements.txt from PyPI, under ${XDG_CACHE_HOME:-~/.cache}/gossamer/.
#
#   scripts/build_docs.sh [FOLDER=build/site]     replaces the site in FOLDER
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

fail() {
  echo "build_docs.sh: $*" >&2
  exit 1
}
if (($# > 1)) || [[ ${1:-} == -* ]]; then
  echo "usage: scripts/build_docs.sh [FOLDER=build/site]" >&2
  exit 2
fi
site=$(realpath -m "${1:-$root/build/site}")

# MkDocs deletes everything in the folder but hidden files.
mark=$site/.gossamer-site
[[ ! -e $site || -e $mark || -z $(ls -A "$site") ]] ||
  fail "$site exists and is not a site that this script has built; name a new or empty folder"

python=/usr/bin/python3
[[ -x $python ]] || python=python3
requirements=$root/scripts/manual/requirements.txt
digest=$({ "$python" --version && cat "$requirements"; } | sha256sum | cut -c1-12)
venv=${XDG_CACHE_HOME:-$HOME/.cache}/gossamer/manual-$digest
mkdir -p "$(dirname "$venv")"
(
  flock 9
  [[ ! -e $venv/complete ]] || exit 0
  echo "Installing MkDocs into $venv"
  "$python" -m venv --clear "$venv" || fail "Python has no venv. Install it with: apt-get install python3-venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check --requirement "$requirements" ||
    fail "pip could not install $requirements"
  touch "$venv/complete"
) 9>"$venv.lock"

mkdir -p "$site"
touch "$mark"
# The notices on MkDocs 2 do not concern the pinned versions.
NO_MKDOCS_2_WARNING=1 DISABLE_MKDOCS_2_WARNING=true PYTHONDONTWRITEBYTECODE=1 \
  "$venv/bin/mkdocs" build --strict --config-file "$root/mkdocs.yml" --site-dir "$site"
echo "To read it at http://127.0.0.1:8000: python3 -m http.server --bind 127.0.0.1 --directory ${site@Q}"
