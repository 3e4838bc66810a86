#!/bin/sh
# Builds a CMake project against an installation. Writes its executable as OUT/bin/gossamer, and into OUT/lib the libraries
# that the installation lacks:
#
#   build_project.sh PROJECT INSTALLATION OUT
set -eu
build=$(mktemp -d)
cmake -S "$1" -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_PREFIX_PATH="$2"
cmake --build "$build"

# shellcheck disable=SC2016  # the inner shell expands it
program=$(find "$build" "$1" -type f -executable -newer "$build/CMakeCache.txt" \
  -exec sh -c 'nm -DC "$1" 2>/dev/null | grep -q gossamer::run_program' - {} \; -print)
[ -f "$program" ] || {
  echo "build_project.sh: expected one executable that calls gossamer::run_program(), and found: ${program:-none}" >&2
  exit 1
}
mkdir -p "$3/bin" "$3/lib"
for library in $(LD_LIBRARY_PATH=$2/lib ldd "$program" | sed -n 's/.* => \(\/[^ ]*\) .*/\1/p'); do
  [ -e "$2/lib/$(basename "$library")" ] || dpkg -L libc6 | grep -qxF "$library" || cp -L "$library" "$3/lib"
done
cp "$program" "$3/bin/gossamer"
