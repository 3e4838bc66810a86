#!/usr/bin/env bash
# scripts/install_deps.sh against a make-believe dpkg, apt and pip: nothing is run when nothing is missing, only
# what is missing is installed, a failure is one line with the reason, and a libtorch that apt does not have is
# installed once, in the version that the tests pin.
#   install_deps_test.sh SOURCE_DIR
set -euo pipefail
unset Torch_DIR CMAKE_PREFIX_PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/tree/scripts" "$work/bin"
script=$work/tree/scripts/install_deps.sh
cp "$1"/scripts/{conda,install_deps}.sh "$work/tree/scripts"

fail() {
  echo "install_deps_test.sh: $*" >&2
  exit 1
}
pretend() {
  printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1"
  chmod +x "$work/bin/$1"
}
export PATH=$work/bin:$PATH

# Every package but one is installed; one comes under a name that another package provides.
all=$(sed -n '/packages=(/,/^)/p; /^test_packages=/p; /^ci_packages=/p; /^slow_packages=/p' "$script" | sed 's/^[a-z_]*=//; s/[()]//g; s/#.*//' | tr -s ' \n' '\n')
grep -qx libzmq3-dev <<<"$all" || fail "could not read the package list of $script"
{
  grep -vxE 'libxxhash-dev|pkg-config|' <<<"$all" | sed 's/.*/installed &, /'
  echo "installed pkgconf, pkg-config (= 1.8.1)"
  echo "config-files libxxhash-dev, "
} >"$work/packages"
pretend dpkg-query "cat $work/packages"
# shellcheck disable=SC2016  # expanded when the stand-in runs
pretend sudo '[ "$1" = -nl ] || exec "$@"'
pretend apt-get "echo \"\$*\" >>$work/calls"

pretend apt-cache 'echo libtorch-dev'
"$script" --tests >"$work/out"
grep -qx -- '-q update' "$work/calls" || fail "no apt-get update: $(cat "$work/calls")"
grep -qx -- '-q install --yes --no-install-recommends libxxhash-dev -o DPkg::Lock::Timeout=600' "$work/calls" ||
  fail "expected exactly libxxhash-dev to be installed: $(cat "$work/calls")"

[[ $("$script" --tests --list) == libxxhash-dev ]] || fail "--list names something else"

[[ $("$script" --slow --list) == libxxhash-dev ]] || fail "--slow --list names something else"
sed -i '/ munge, $/d' "$work/packages"
[[ $("$script" --slow --list) == $'libxxhash-dev\nmunge' ]] || fail "--slow does not ask for munge"
sed -i '/ libtiff-dev, $/d' "$work/packages"
[[ $("$script" --python --list) == libxxhash-dev ]] || fail "--python asks for: $("$script" --python --list)"
echo "installed libtiff-dev, " >>"$work/packages"

pretend apt-get 'echo "E: Failed to fetch libxxhash-dev" >&2; exit 100'
if "$script" >"$work/out" 2>"$work/err"; then
  fail "a failing apt-get went unnoticed"
fi
[[ $(tail -n 1 "$work/err") == "install_deps.sh: apt-get update failed: E: Failed to fetch libxxhash-dev; "*conda* ]] ||
  fail "the last line is: $(tail -n 1 "$work/err")"

echo "installed libxxhash-dev, " >>"$work/packages"
pretend apt-get "echo called >>$work/again"
"$script" --tests >"$work/out"
[[ ! -s $work/out && ! -e $work/again ]] || fail "something was done although nothing was missing"

status=0
"$script" --nonsense 2>/dev/null || status=$?
((status == 2)) || fail "an unknown option ended with $status"

# A distribution without libtorch.
sed -i '/libtorch-dev\|python3-torch/d' "$work/packages"
pretend apt-cache ':'
pretend apt-get "echo \"\$*\" >>$work/calls"
[[ -z $(Torch_DIR=/opt/torch "$script" --tests --list) ]] || fail "Torch_DIR is not heeded"
mkdir -p "$work/own/share/cmake/Torch" "$work/tree/build/release"
[[ -z $(CMAKE_PREFIX_PATH=/opt/mpi:$work/own "$script" --list) ]] || fail "CMAKE_PREFIX_PATH is not heeded"
[[ $(CMAKE_PREFIX_PATH=/opt/mpi "$script" --list) == libtorch-dev ]] || fail "a prefix without libtorch counts"
echo GOSSAMER_TORCH_PACKAGE:PATH=/opt/torch >"$work/tree/build/release/CMakeCache.txt"
[[ -z $("$script" --tests --list) ]] || fail "the PyTorch of the quickstart's --torch is not heeded"
rm -r "$work/tree/build"

pytorch=$work/tree/.pytorch
mkdir -p "$pytorch/bin" "$work/tree/tests/python"
printf 'torch==9.9.9\ntorchmetrics==1\n' >"$work/tree/tests/python/pinned.txt"
pretend ../tree/.pytorch/bin/pip :
pretend ../tree/.pytorch/bin/python 'echo "ERROR: No matching distribution"; exit 1'
if "$script" >"$work/out" 2>"$work/err"; then
  fail "a failing pip went unnoticed"
fi
grep -qx 'install_deps.sh: pip could not install torch==9.9.9: ERROR: No matching .*conda.*' "$work/err" ||
  fail "it says: $(cat "$work/err")"
[[ $("$script" --list) == libtorch-dev ]] || fail "an incomplete PyTorch counts as installed"

# PyPI serves if PyTorch's own index does not.
pretend ../tree/.pytorch/bin/python "echo \"\$*\" >>$work/pip
  [ \$# = 4 ] && mkdir -p $pytorch/lib/python3.12/site-packages/torch/lib"
"$script" --tests >"$work/out"
[[ $(tail -n 1 "$work/pip") == "-m pip install torch==9.9.9" && -d $pytorch/torch/lib ]] || fail "pip got: $(cat "$work/pip")"
grep -q -- '--no-install-recommends python3-venv -o' "$work/calls" || fail "apt got: $(cat "$work/calls")"
[[ -z $("$script" --tests --list) ]] || fail "still missing: $("$script" --tests --list)"
