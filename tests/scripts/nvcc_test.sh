#!/usr/bin/env bash
# scripts/nvcc.sh with make-believe compilers and pip: when it fetches an nvcc, and what it says if it cannot.
#   nvcc_test.sh SOURCE_DIR
# shellcheck disable=SC2016  # text for other shells
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{cmake,bin,old}
cp "$1/cmake/GossamerNvcc.cmake" "$work/cmake"
# shellcheck source=scripts/nvcc.sh
source "$1/scripts/nvcc.sh"
cd "$work"
unset CUDACXX CUDAHOSTCXX
export CUDA_HOME=$work PATH=$work/bin:$PATH:$work/old

fail() {
  echo "nvcc_test.sh: $*" >&2
  exit 1
}
pretend() {
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}
# expect WHAT: the exit code, the calls of pip so far, and CUDACXX.
expect() {
  local found
  found=$(status=0 && provide_nvcc "$work/bin/python" 2>said || status=$? && echo "$status $(wc -l <calls) ${CUDACXX:-none}")
  [[ $found == "$1" ]] || fail "expected '$1', found '$found': $(<said)"
}
touch calls
pretend bin/python "echo \"\$@\" >>$work/calls; echo 'ERROR: no network'; exit 1"
pretend bin/nvcc "[ \$1 = --version ] && echo 'release 13.0, V13.0.88' || [ \$2 = $work/old/g++ ]"

pretend old/g++ 'exit 0'  # behind the default one
expect '0 0 none'
rm old/g++
CUDACXX=/my/nvcc expect '0 0 /my/nvcc'
CUDAHOSTCXX=/my/g++ expect '0 0 none'

expect '1 1 none'
[[ $(<said) == *'ERROR: no network'*'without CUDA kernels'* ]] || fail "it said: $(<said)"

pretend bin/python "echo \"\$@\" >>$work/calls; mkdir -p $work/build/nvcc/nvidia/cu13/lib"
expect "0 2 $work/build/nvcc/nvidia/cu13/bin/nvcc"
expect "0 2 $work/build/nvcc/nvidia/cu13/bin/nvcc"
