#!/usr/bin/env bash
# Builds the example examples/own_compressor outside of the tree, with an installed Gossamer or with one that git fetches,
# and runs it. With an installed one it also builds examples/c_client, and with a fetched one examples/own_module.
#
#   own_compressor_test.sh installed|fetched SOURCE_DIR BUILD_DIR
set -euo pipefail
how=$1 source=$2 build=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() {
  echo "own_compressor_test.sh: $*" >&2
  exit 1
}

cp -r "$source/examples/own_compressor" "$work/example"
if [[ $how == installed ]]; then
  cmake --install "$build" --prefix "$work/prefix" >/dev/null
  options=(-DCMAKE_PREFIX_PATH="$work/prefix")
  mkdir "$work/older"
  printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(older NONE)' 'find_package(Gossamer 0.1 REQUIRED)' \
    >"$work/older/CMakeLists.txt"
  cmake -S "$work/older" -B "$work/older/build" -G Ninja "${options[@]}" || fail "a project that asks for 0.1 is refused"
  headers=$(cd "$work/prefix/include" && find . -type f -not -path './gossamer/detail/*' -printf '%P\n' | LC_ALL=C sort | xargs)
  [[ $headers == 'gossamer.h gossamer/cli/program.h gossamer/compression/add_compressor.h gossamer/torch.h' ]] ||
    fail "the public headers are $headers"
  (($(find "$work/prefix/include/gossamer" -type f | wc -l) <= 20)) || fail "more than 20 C++ headers are installed"
  printf '%s\n' '#include <ATen/core/Tensor.h>' 'at::Tensor best(const at::Tensor& x) { return x.argmax(1); }' \
    >>"$work/example/main.cpp"  # links only with libtorch
  cmake -S "$source/examples/c_client" -B "$work/c_build" -G Ninja "${options[@]}"
  cmake --build "$work/c_build"
  read -ra flags < <(PKG_CONFIG_PATH=$work/prefix/lib/pkgconfig pkg-config --cflags --libs gossamer)
  cc -o "$work/c_client" "$source"/examples/c_client/*.c "${flags[@]}" -lm -Wl,-rpath,"$work/prefix/lib"
  printf 'x,label\n1,0\n' >"$work/site.csv"
  for client in "$work/c_build/c_client" "$work/c_client"; do
    [[ $("$client" "$work/site.csv" client.lrr=1 2>&1) == *"unknown setting"* ]] || fail "$client does not reach the library"
  done
else
  "$source/tests/scripts/commit_copy.sh" "$source" "$work/gossamer"
  options=(-DGOSSAMER_GIT="file://$work/gossamer" -DFETCHCONTENT_TRY_FIND_PACKAGE_MODE=NEVER -DGOSSAMER_CUDA=OFF)
fi
cmake -S "$work/example" -B "$work/build" -G Ninja -DCMAKE_EXPORT_COMPILE_COMMANDS=ON "${options[@]}"
cmake --build "$work/build" --target own_compressor

! grep '"command".*/example/main.cpp' "$work/build/compile_commands.json" | grep -e -Werror ||
  fail "the example is compiled with flags that are Gossamer's own"
! grep 'GOSSAMER_BUILD_TESTS:BOOL=ON' "$work/build/CMakeCache.txt" || fail "another project builds Gossamer's tests"

program=$work/build/own_compressor
cd "$work"
"$program" list compressors | grep powers_of_two || fail "the method is not listed"
"$source/tests/scripts/three_ways.sh" "$program" --compression.up powers_of_two --compression.powers_of_two.rounding down
status=0
"$program" simulate --compression.up powers_of_two --compression.powers_of_two.rounding up 2>"$work/log" || status=$?
if ((status != 2)) || ! grep -q 'expected one of nearest, down' "$work/log"; then
  fail "a wrong value ended with $status: $(<"$work/log")"
fi

if [[ $how == fetched ]]; then  # in the same folder, so that ccache has Gossamer's objects
  rm -rf build
  cmake -S "$source/examples/own_module" -B build -G Ninja "${options[@]}"
  cmake --build build --target own_module
  MODEL=net "$source/tests/scripts/three_ways.sh" build/own_module "$source/examples/own_module/stripes.ini"
fi
