#!/usr/bin/env bash
# When scripts/install_deps.sh turns to conda-forge, and what it asks for. All installers are stand-ins.
#   conda_test.sh SOURCE_DIR
# shellcheck disable=SC2016  # expanded when a stand-in runs
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir scripts bin experiments
cp "$1"/scripts/{conda,install_deps,nvcc,quickstart}.sh scripts
cp "$1/experiments/resume.sh" experiments
sed 's/$/\r/' "$1/environment.yml" >environment.yml
for tool in bash cat dirname env grep mkdir mktemp mv realpath rm sed sort tail tr; do ln -s "$(command -v $tool)" bin; done

fail() {
  echo "conda_test.sh: line ${BASH_LINENO[-2]}: $*" >&2
  cat said >&2
  exit 1
}
pretend() {
  printf '#!/bin/sh\n%s\n' "$2" >"bin/$1"
  chmod +x "bin/$1"
}
# expect STATUS PATTERN SCRIPT [ARGUMENT...]: the pattern is for its output and the installers' calls.
expect() {
  local status=0
  : >said
  env -i PATH="$work/bin" "scripts/$3.sh" "${@:4}" >>said 2>&1 || status=$?
  if ((status != $1)) || [[ ! $(<said) =~ $2 ]]; then fail "ended with $status; expected $1 and: $2"; fi
}
noted='echo "${0##*/} $*" >>said'

expect 1 $'^install_deps.sh: install micromamba, mamba or conda[^\n]*$' install_deps
expect 1 'need micromamba, mamba or conda' install_deps --conda
pretend conda 'mkdir -p "$4"; echo "no space left"; exit 1'
expect 1 'no space left.*conda failed' install_deps
for tool in conda mamba micromamba; do
  pretend $tool "$noted"'; mkdir -p "$4"'
  expect 0 "$tool create .* conda-forge gcc=16 .*=2.28 cmake>=4.4 .* libtorch=\*=cpu\* openmpi " install_deps
  expect 0 '^$' install_deps --tests
  rm -r build
done

# Debian's packages come first, for those who may install them.
pretend dpkg-query :
pretend apt-cache 'echo libtorch-dev'
pretend apt-get "$noted"
pretend id 'echo 1000'
pretend sudo '[ "$1" = -nl ] || exec "$@"'
pretend c++ 'echo 15.2.0'
pretend cmake 'echo cmake version 4.3.4'
expect 1 '^install_deps.sh: GCC 16 is needed' install_deps --python
pretend c++ 'echo 16'
expect 0 'apt-get -q install' install_deps --python
expect 1 '^install_deps.sh: CMake 4.4 is needed' install_deps --ci
expect 0 'micromamba create' install_deps
rm -r build
pretend cmake 'echo cmake version 4.10.0'
expect 0 'apt-get -q install' install_deps
pretend apt-get 'echo "E: Failed to fetch"; exit 100'
expect 1 'Failed to fetch' install_deps
pretend apt-get 'echo "E: Unable to locate package cppzmq-dev"; exit 100'
expect 1 'Unable to locate' install_deps --ci
[[ ! -e build ]] || fail "it has turned to conda-forge"
expect 0 'micromamba create' install_deps
rm -r build
pretend sudo '[ "$1" = -nl ] || echo "this incident will be reported" >>said; exit 1'
mkdir -p build/release
echo CMAKE_CXX_COMPILER:FILEPATH=/usr/bin/c++ >build/release/CMakeCache.txt
expect 0 "^Installing conda-forge's" install_deps
[[ ! -e build/release/CMakeCache.txt ]] || fail "the configuration of another compiler stays"

pretend ../scripts/configure.sh "$noted; exit 1"
pretend mpicc 'echo MPICH'
expect 2 'expected the mpicc of an Open MPI' quickstart --mpi mpicc
pretend mpicc 'echo "mpicc: Open MPI 4.1.4"'
expect 1 "libtorch=\*=cpu\* zlib .*-DMPI_C_COMPILER=$work/bin/mpicc" quickstart --mpi mpicc
expect 0 '^$' install_deps --tests
ln -s . link
expect 0 '^$' ../link/scripts/install_deps

echo "  - another" >>environment.yml
pretend micromamba 'exit 1'
expect 1 'micromamba failed' install_deps
[[ -s build/conda/wanted ]] || fail "the earlier environment is lost"
