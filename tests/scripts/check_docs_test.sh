#!/usr/bin/env bash
# scripts/check_docs.py finds each kind of fault in pages made for it, and none in correct ones. At the end: the scripts
# that build the manual.
#   check_docs_test.sh SOURCE_DIR
set -euo pipefail
check=$1/scripts/check_docs.py
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/docs" "$work/core" "$work/experiments" "$work/python/gossamer"
touch "$work/core/model.h"

echo '    gossamer simulate [CONFIG] [--model FILE]' >"$work/docs/commands.md"
cat >"$work/docs/reference.md" <<'PAGE'
# Reference

<!-- keys -->

| key | default |
| --- | --- |
| `run.rounds` | `150` |
| `compression.top_k.density` | `0.01` |

<!-- end of keys -->
PAGE

# fails: the checker has findings; they are in `found`.
found=
fails() {
  if found=$("$check" --root "$work"); then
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
`run.key` and `run.pub` are files.

```ini first.ini
[run]
rounds = 3
```

    gossamer simulate first.ini --model model.pt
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
expect 'no such setting: run.round'
expect 'no such setting: run.epochs'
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
[[ $found == 'docs/python.md:1: no such setting: run.folders' ]] || expect 'no finding but run.folders'
rm "$work/docs/python.md"

# counted TOTAL: the checker has no finding, and counts so many words; its list is in `found`.
counted() {
  found=$("$check" --root "$work" --words) || expect 'no finding'
  [[ ${found##*$'\n'} =~ ^\ *$1\ total$ ]] || expect "a last line: $1 total"
}
paragraphs() { printf 'word\n\n%.0s' $(seq "$1"); }

# Words: cells count; code blocks, signs and generated text do not. The heading of reference.md is one word.
paragraphs 1000 >"$work/README.md"
echo 'a generated page' >"$work/docs/combinations.md"
cat >"$work/docs/results.md" <<'PAGE'
# One

|two|three - 4|
|---|---|

<!-- experiment first: table -->
generated words
<!-- end -->

    indented code

```sh
fenced code
```
`five`

<!-- experiment second: table -->
generated words
<!-- end -->
PAGE
counted 1006
expect '     5 docs/results.md'
# A part without an end does not hide the text up to the next part's end.
printf '<!-- experiment a -->\nthree\n<!-- experiment b -->\ngenerated\n<!-- end -->\n' >"$work/docs/results.md"
counted 1004
rm "$work/docs/results.md"

paragraphs 1001 >"$work/README.md"
fails
expect 'README.md:1: 1001 words; at most 1000'
paragraphs 1000 >"$work/README.md"

# The total includes pages outside docs/, but not ignored ones.
paragraphs 99 >"$work/core/notes.md"
mkdir "$work/data"
echo /data/ >"$work/.gitignore"
echo word >"$work/data/README.md"
counted 1100
echo word >"$work/CHANGELOG.md"
counted 1101

# In a clone, only tracked pages count.
git -C "$work" init --quiet
git -C "$work" add README.md docs core
counted 1100
git -C "$work" add CHANGELOG.md
counted 1101
# Nor does an untracked file satisfy a link or a name.
touch "$work/core/new.h"
# shellcheck disable=SC2016  # Markdown
echo '[new](core/new.h), `core/new.h`, `core/n*.h`' >"$work/README.md"
fails
expect 'dead link: core/new.h: git does not track it'
expect 'no such file: core/new.h'
expect 'no such file: core/n*.h'
git -C "$work" add core
"$check" --root "$work"

# MkDocs empties the site's folder, so scripts/build_docs.sh refuses one that it has not made.
found=$("$1/scripts/build_docs.sh" "$work/core" 2>&1) && expect 'a refusal'
expect 'is not a site that this script has built'
test -e "$work/core/model.h"

# The page of commands follows the program's manual page, and --check notices a change.
cat >"$work/gossamer" <<'PROGRAM'
#!/bin/sh
printf '%s\n' '.SH COMMANDS' .TP '\fBgossamer plot [\-\-x A|B]\fR' 'draws curves' .RS .TP '\fB\-\-x A|B\fR' 'the axis' \
  .RE '.SH FLAGS' .TP '\fB\-q\fR' 'less output' >"$3"
PROGRAM
chmod +x "$work/gossamer"
commands=("$1/scripts/manual/write_commands.py" "$work/gossamer" --page "$work/docs/commands.md")
"${commands[@]}"
"${commands[@]}" --check
found=$(<"$work/docs/commands.md")
expect '## gossamer plot'
# shellcheck disable=SC2016  # Markdown
expect '| `--x A` or `B` | the axis |'
sed -i 's/the axis/the x axis/' "$work/gossamer"
found=$("${commands[@]}" --check) && expect 'a failure'
expect 'is out of date'
