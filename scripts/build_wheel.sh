#!/usr/bin/env bash
# Builds the Python package as a wheel that carries the libraries it needs, and their licences. It runs on any Linux whose
# glibc is as new as this machine's. The tools come from PyPI, into build/wheel_tools.
#
#   scripts/build_wheel.sh [--conda] [FOLDER=dist]     prints the wheel's path
#
# With --conda, or if the program was built so, it builds from conda-forge's packages: without root, and for glibc 2.28.
set -euo pipefail
# shellcheck source=scripts/conda.sh
source "$(dirname "$0")/conda.sh"
has_conda_environment && from_conda=true || from_conda=false
if [[ ${1:-} == --conda ]]; then
  from_conda=true
  shift
fi
if (($# > 1)) || [[ ${1:-} == -* ]]; then
  echo "usage: scripts/build_wheel.sh [--conda] [FOLDER=dist]" >&2
  exit 2
fi
root=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath --canonicalize-missing "${1:-$root/dist}")
cd "$root"
exec 3>&1 >&2

if $from_conda; then
  tools=$root/build/conda_wheel
  mapfile -t packages < <(sed '/# The program/q' environment.yml | listed_packages | grep -vx zeromq)
  # Later builds of ZeroMQ need the C++ library of GCC 12, which Rocky 8 and 9 lack.
  create_environment "$tools" "${packages[@]}" zeromq=4.3.4
  enter_environment "$tools"
  export SKBUILD_BUILD_DIR=$tools/objects
else
  scripts/install_deps.sh --python
  tools=$root/build/wheel_tools
  [[ -x $tools/bin/pip ]] || python3 -m venv "$tools"
fi
"$tools/bin/pip" install --quiet 'auditwheel>=6' patchelf wheel
PATH=$tools/bin:$PATH

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

pip wheel --no-deps --wheel-dir "$work/plain" .
auditwheel repair --wheel-dir "$work/repaired" "$work"/plain/*.whl
wheel unpack --dest "$work/files" "$work"/repaired/*.whl
files=$(echo "$work"/files/*)

# Debian's packages of all foreign code: those whose headers are compiled in, and those of the bundled libraries.
copy_debian_licences() {
  packages=(cppzmq-dev libcereal-dev nlohmann-json3-dev libspdlog-dev libfmt-dev
    "$(dpkg-query --search /usr/include/boost/beast.hpp | sed 's/: .*//')")
  for library in "$files"/gossamer.libs/*; do
    name=$(basename "$library" | sed -E 's/-[0-9a-f]{8}\././') # without the hash that auditwheel adds
    packages+=("$(dpkg-query --search "*/$(cc -print-multiarch)/$name" | sed -n '1s/: .*//p')")
  done
  mkdir -p "$licences/common-licenses"
  for package in "${packages[@]}"; do
    cp "/usr/share/doc/${package%:*}/copyright" "$licences/${package%:*}.txt"
  done
  for text in /usr/share/common-licenses/*; do
    if grep -qE "$text([^[:alnum:].-]|\.?$|\. )" "$licences"/*.txt; then cp "$text" "$licences/common-licenses"; fi
  done
  {
    echo "This wheel contains code of these Debian packages. PACKAGE.txt has the licence of each, and common-licenses/ the"
    echo "texts that these refer to. The libraries in gossamer.libs/ differ from Debian's only in their names and search"
    echo "paths, and can be replaced."
    echo
    dpkg-query --show --showformat='${Package}: apt-get source ${source:Package}=${source:Version}\n' "${packages[@]}"
  } >"$licences/README"
}
licences=$(echo "$files"/*.dist-info)/licenses
if $from_conda; then python scripts/conda_licences.py "$files" "$licences"; else copy_debian_licences; fi

mkdir -p "$work/packed" "$out"
wheel pack --dest-dir "$work/packed" "$files"
wheel=$(basename "$work"/packed/*.whl)
mv "$work/packed/$wheel" "$out"
echo "$out/$wheel" >&3
