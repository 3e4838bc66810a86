#!/usr/bin/env bash
# The installed headers: the released ones stay, and a new one is private unless it is listed.
#   headers_test.sh SOURCE_DIR
set -euo pipefail
source=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() {
  echo "headers_test.sh: $*" >&2
  exit 1
}
write() { cmake -DSOURCE="$1" -DTO="$work/include" -P "$source/cmake/WriteHeaders.cmake"; }
written() { (cd "$work/include" && find . -type f | sed 's|^\./||' | LC_ALL=C sort); }

[[ $(grep -v '^#' "$source/cmake/headers/released.txt" | LC_ALL=C sort | cksum) == '2773710955 7990' ]] ||
  fail "cmake/headers/released.txt has changed; newer headers belong in public.txt"
write "$source"
diff <(written | grep -v '^gossamer/detail/') \
  <(grep -hv '^#' "$source"/cmake/headers/*.txt | sed 's|^|gossamer/|' | LC_ALL=C sort) || fail "not the listed headers"
while read -r included; do
  [[ -f $work/include/$included ]] || fail "$included is included and not installed"
done < <(grep -rhoP '^#include "\K[^"]+' "$work/include" | sort -u)

mkdir -p "$work/tree/cmake/headers" "$work/tree/core"
cd "$work/tree"
echo core/old.h >cmake/headers/released.txt
echo core/new.h >cmake/headers/public.txt
printf '#include "core/inner.h"\n#include "core/new.h"\n' >core/old.h
echo '#include "core/deeper.h"' >core/inner.h
echo '#pragma once' | tee core/new.h core/deeper.h >core/private.h
write "$PWD"
[[ $(written | xargs) == 'gossamer/core/new.h gossamer/core/old.h gossamer/detail/core/deeper.h gossamer/detail/core/inner.h' ]] ||
  fail "written: $(written)"
c++ -fsyntax-only -I "$work/include" -x c++ - <<<'#include <gossamer/core/old.h>' || fail "old.h does not compile"

before=$(written)
mkdir core/one core/two
mv core/new.h core/one/
sed -i 's|core/new.h|core/one/new.h|' core/old.h
write "$PWD"
[[ $(written) == "$before" ]] || fail "after a move: $(written)"
c++ -fsyntax-only -I "$work/include" -x c++ - <<<'#include <gossamer/core/old.h>' || fail "a moved header is not found"
cp core/one/new.h core/two/
if write "$PWD" 2>"$work/log"; then fail "one of two headers was taken for core/new.h"; fi
rm core/two/new.h core/old.h
if write "$PWD" 2>"$work/log"; then fail "a released header may vanish"; fi
grep -q 'core/old.h is missing' "$work/log" || fail "it says: $(<"$work/log")"
