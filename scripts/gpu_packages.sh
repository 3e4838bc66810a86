#!/usr/bin/env bash
# Collects the packages that the build needs, but for libtorch, in build/gpu_packages.tar.gz: for scripts/gpu_test.sh on a
# machine that has neither them nor a network. Boost is large: only the headers that our files include are taken.
set -euo pipefail
cd "$(dirname "$0")/.."
archive=build/gpu_packages.tar.gz

packages=(libsodium-dev libxxhash-dev libutf8proc-dev zlib1g-dev libstb-dev libhwy-dev libspdlog-dev libfmt-dev nlohmann-json3-dev
  libcereal-dev libgtest-dev libgmock-dev pkgconf-bin libpng-dev libjpeg62-turbo-dev libwebp-dev
  libtiff-dev libdeflate-dev libjbig-dev liblerc-dev liblzma-dev libzstd-dev)
# These have a version in their names.
mapfile -t -O ${#packages[@]} packages < <(dpkg-query -W -f='${db:Status-Status} ${Package}\n' \
  'libboost[0-9]*-dev' 'libboost-program-options[0-9]*-dev' 'libpkgconf[0-9]*' | sed -n 's/^installed //p')

wanted() {
  dpkg -L "${packages[@]}" | grep -E '^/usr/(bin/pkgconf$|include/|lib/|share/cmake/)' | grep -v '^/usr/include/boost/'
  git grep -hoE '^#include <boost/[^>]+>' -- '*.h' '*.cpp' | sort -u | c++ -std=c++23 -M -x c++ - |
    grep -oE '/usr/include/boost/[^ ]+'
}

mkdir -p build
wanted | while IFS= read -r file; do
  # The library that lib.so links to, under all its names.
  if [[ $file == *.so ]]; then compgen -G "$file*"; elif [[ -f $file ]]; then echo "$file"; fi
done | sort -u | tar --create --gzip --absolute-names --transform='s|^/||' --file="$archive" --files-from=-
echo "$archive: $(du -h "$archive" | cut -f 1)"
