#!/usr/bin/env bash
# scripts/check_docs.py finds each kind of fault in pages made for it, and none in correct ones.
#   check_docs_test.sh SOURCE_DIR
set -euo pipefail
check=$1/scripts/check_docs.py
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/docs" "$work/core" "$work/experiments" "$work/python/gossamer"
touch "$work/core/model.h"

cat >"$work/docs/reference.md" <<'PAGE'
# Reference

    gossamer simulate [CONFIG] [--model FILE]

<!-- keys -->

| key | default |
| --- | --- |
| `run.rounds` | `150` |
| `compression.top_k.density` | `0.01` |
PAGE

# fails: the checker has findings; they are in `found`.
found=
fails() {
  if found=$("$check" --root "$work" "$@"); then
    echo "no finding in wrong pages" >&2
    exit 1
  fi
}
expect() {
  grep -qF -- "$1" <<<"$found" || {
    printf 'expected: %s\nfound:\n%s\n' "$1" "$found" >&2
    exit 1
  }
}

# Correct: keys, their beginnings, flags, files, headings, a file that the page itself defines.
cat >"$work/README.md" <<'PAGE'
# Project

Set `run.rounds` or `compression.top_k` with `--run.rounds 3`; see [keys](docs/reference.md#reference) and `core/model.h`.

```ini first.ini
[run]
rounds = 3
```

    gossamer simulate first.ini
PAGE
"$check" --root "$work" || {
  echo "findings in correct pages" >&2
  exit 1
}

words=$(printf 'word %.0s' {1..91})
cell=$(printf 'x%.0s' {1..161})
cat >"$work/docs/wrong.md" <<PAGE
# Wrong

$words

| $cell |
|---|

A [file](absent.md), a [heading](reference.md#absent), \`run.round\`, \`--run.epochs 3\`, \`core/absent.h\`, \`--absent\`.

    gossamer simulate --fast experiments/absent.ini

[run]

    [run]
    epochs = 3
PAGE
fails
expect 'docs/wrong.md:3: paragraph of 91 words'
expect 'docs/wrong.md:5: table cell of 161 characters'
expect 'dead link: absent.md: no such file'
expect 'dead link: reference.md#absent: no such heading'
expect 'no such key: run.round'
expect 'no such key: run.epochs'
expect 'no such file: core/absent.h'
expect 'no such flag: --absent'
expect 'no such flag: --fast'
expect 'no such file: experiments/absent.ini'
rm "$work/docs/wrong.md"

# Attributes of the Python package look like keys.
printf 'class Run:\n    def __init__(self):\n        self.folder = 1\n' >"$work/python/gossamer/run.py"
# shellcheck disable=SC2016  # Markdown
printf '`run.folder`, `run.folders`\n\n```python\nimport gossamer\n```\n' >"$work/docs/python.md"
fails
[[ $found == 'docs/python.md:1: no such key: run.folders' ]] || expect 'no finding but run.folders'
rm "$work/docs/python.md"

# The README's commands: this program accepts one file that the README defines, and no other.
program=$work/gossamer
cat >"$program" <<'PROGRAM'
#!/bin/sh
grep -q 'rounds = 3' "$2" || { echo "cannot read $2"; exit 2; }
PROGRAM
chmod +x "$program"
"$check" --root "$work" --run "$program" || {
  echo "a command that works is a finding" >&2
  exit 1
}
echo '    gossamer simulate second.ini' >>"$work/README.md"
fails --run "$program"
expect 'README.md:11: exit code 2: gossamer simulate second.ini: cannot read second.ini'
