#!/usr/bin/env bash
# Makes a git repository of the checkout's files, with those that are not committed yet.
#   commit_copy.sh SOURCE_DIR NEW_DIR
set -euo pipefail
mkdir "$2"
(cd "$1" && git ls-files -z --cached --others --exclude-standard |
  while IFS= read -r -d '' file; do [[ ! -e $file ]] || printf '%s\0' "$file"; done | xargs -0 cp --parents -t "$2")
git -C "$2" init --quiet
git -C "$2" add --all
git -C "$2" -c user.name=test -c user.email=test commit --quiet --message test
