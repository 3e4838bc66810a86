#!/usr/bin/env bash
# scripts/lint.sh in a clone: quiet about what the exempt commit has, and each of its tools finds a fault in a new file.
#   lint_test.sh SOURCE_DIR
set -euo pipefail
source=$1
[[ -e $source/.git ]] || {
  echo "lint_test.sh: skipped: $source is no git checkout"
  exit 77
}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() {
  echo "lint_test.sh: $*" >&2
  exit 1
}

git clone --quiet --shared --no-checkout "$source" "$work/tree" 2>"$work/log" || fail "$(cat "$work/log")"
cd "$work/tree"
exempt=$(sed -n 's/^before=//p' "$source/scripts/exempt_files.sh")
git checkout --quiet "$exempt"
cp "$source"/scripts/{lint.sh,exempt_files.sh,tidy.py,check_settings.py} scripts/
# A moved file stays exempt, with its comparisons of settings.
mkdir privacy/moved
mv privacy/privacy_plan.cpp privacy/moved/
echo 's,^privacy/privacy_plan.cpp,privacy/moved/privacy_plan.cpp,' >scripts/moved.sed
mkdir -p build/release
printf '[{\n  "command": "c++ -std=c++23 -I%s -c core/new.cpp",\n  "file": "%s"\n}]\n' \
  "$PWD" "$PWD/core/new.cpp" >build/release/compile_commands.json

scripts/lint.sh >"$work/log" 2>&1 || fail "it complains of old files: $(cat "$work/log")"

# expect FILE TEXT WORDS [FLAG]: with this text in a new file it fails and says so.
expect() {
  printf '%b' "$2" >"$1"
  if scripts/lint.sh "${@:4}" >"$work/log" 2>&1; then fail "it finds nothing wrong with $1: $2"; fi
  grep -qF -- "$3" "$work/log" || fail "expected '$3' of $1, not: $(cat "$work/log")"
  rm "$1"
}
expect core/new.cpp 'int  a = 0;\n' 'clang-format'
expect core/new.cpp 'int* first() { return 0; }\n' 'modernize-use-nullptr' --tidy
expect core/new.cpp 'int CamelCase() { return 0; }\n' 'readability-identifier-naming'
expect core/new.c 'int  a = 0;\n' 'clang-format'
expect core/new.c 'int CamelCase(void) { return 0; }\n' 'readability-identifier-naming'

# Files of one group are checked together, the slowest checks only on request, and a clean result is not kept too long.
printf '#include "core/first.cpp"\n#include "core/second.cpp"\n' >build/release/core_0.cpp
printf '[{"command": "c++ -std=c++23 -I%s -c x", "file": "%s"}]' "$PWD" "$PWD/build/release/core_0.cpp" \
  >build/release/compile_commands.json
echo '#include "core/new.h"' >core/first.cpp
printf '#define _SECOND 2\n' >core/second.cpp
echo '#pragma once' >core/new.h
scripts/lint.sh >"$work/log" 2>&1 || fail "it complains of a clean group: $(cat "$work/log")"
if scripts/lint.sh --all >"$work/log" 2>&1; then fail "--all has no further checks"; fi
grep -q 'second.cpp.*bugprone-reserved-identifier' "$work/log" || fail "--all says: $(cat "$work/log")"
expect core/new.h 'inline int* first() { return 0; }\n' 'core/new.h:1:'
rm core/first.cpp core/second.cpp
expect core/new.cpp 'int a = 0;\n' 'no target of'

# shellcheck disable=SC2016  # the fault
expect scripts/new.sh '#!/bin/sh\nrm -r $1\n' 'SC2086'
# shellcheck disable=SC2016
expect scripts/new '#!/usr/bin/env bash\nrm -r $1\n' 'SC2086'
expect experiments/new.py 'import os\n' 'F401' --quick
expect experiments/new.py 'x: int = "1"\nprint(x)\n' 'Incompatible types'

# A central setting is compared with a literal: directly, through a variable, in Python, and once more in an exempt file.
compared='privacy.mechanism is compared with "none"'
expect core/new.h 'bool is = options.text("privacy.mechanism") != "none";\n' "core/new.h:1: $compared" --quick
expect core/new.h 'auto name = o->text("sync.pull");\nbool is = name == "x";\n' 'core/new.h:2: sync.pull' --quick
mkdir python
expect python/new.py 'print(dict(a=1)["privacy.mechanism"] == "none")\n' "python/new.py:1: $compared" --quick
echo 'bool is = "none" == options.text("privacy.mechanism");' >>privacy/moved/privacy_plan.cpp
if scripts/lint.sh --quick >"$work/log" 2>&1; then fail "an exempt file may get a new comparison"; fi
grep -q "^privacy/moved/privacy_plan.cpp:.* $compared" "$work/log" || fail "it says: $(cat "$work/log")"

# Without that commit, here nor where the clone came from, it says what is missing.
git init --quiet "$work/other"
cd "$work/other"
mkdir scripts
cp "$source"/scripts/{lint.sh,exempt_files.sh} scripts/
if scripts/lint.sh >"$work/log" 2>&1; then fail "it takes a clone without the exempt commit for clean"; fi
grep -q "commit $exempt, .* is not in this clone" "$work/log" || fail "it says: $(cat "$work/log")"
