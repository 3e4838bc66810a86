#!/usr/bin/env bash
# Prints the files that the linters leave alone, which are those of the commit below. Each line has a path, a tab, and
# what `git show` takes for the file's text in that commit. scripts/moved.sed follows the files that have moved since.
set -euo pipefail
cd "$(dirname "$0")/.."

before=1699ff9969e11fdd85d5d46015f56d08e93064c2
git cat-file -e "$before^{tree}" 2>/dev/null || git fetch --quiet --depth=1 origin "$before" 2>/dev/null || {
  echo "commit $before, whose files are exempt, is not in this clone. Fetch it with: git fetch --unshallow" >&2
  exit 1
}
files=$(git ls-tree -r --name-only "$before")
paste <(sed -E -f scripts/moved.sed <<<"$files") <(awk -v commit="$before" '{ print commit ":" $0 }' <<<"$files")
