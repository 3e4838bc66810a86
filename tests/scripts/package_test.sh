#!/usr/bin/env bash
# Makes the Debian package, installs it in a fresh container without the checkout, and runs the program there as an
# ordinary user. Then builds and runs the examples of programs that use the library, which find_package() finds in the
# package. Ends with 77 (skipped) without Docker or micromamba.
#
#   tests/scripts/package_test.sh [RELEASE=this machine's]    bookworm, trixie: another release builds in its container
#   PACKAGE=FILE tests/scripts/package_test.sh [RELEASE]      tests this package
set -euo pipefail
cd "$(dirname "$0")/../.."

here=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
release=${1:-$here}
image=debian:$release-slim
docker info >/dev/null 2>&1 || {
  echo "package_test.sh: skipped: no Docker engine answers"
  exit 77
}
work=$(mktemp -d)
container=gossamer-package-$$
cleanup() {
  docker rm -f "$container" "$container-build" >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap cleanup EXIT

# quietly COMMAND...: says what it printed only if it fails.
quietly() {
  "$@" >"$work/log" 2>&1 || {
    tail -n 30 "$work/log" >&2
    echo "package_test.sh: failed: $*" >&2
    exit 1
  }
}

# Without a registry of images, out of the packages.
if ! docker image inspect "$image" >/dev/null 2>&1 && command -v debootstrap >/dev/null; then
  quietly debootstrap --variant=minbase "$release" "$work/root"
  tar -C "$work/root" -c . | docker import - "$image" >/dev/null
  rm -rf "$work/root"
fi

mkdir "$work/package"
if [[ -n ${PACKAGE:-} ]]; then
  cp "$PACKAGE" "$work/package"
elif [[ $release == "$here" ]]; then
  quietly cpack --config build/release/CPackConfig.cmake -B "$work/made"
  mv "$work"/made/*.deb "$work/package"
else
  git clone --quiet . "$work/gossamer"
  docker run --detach --init --network=host --name "$container-build" "$image" sleep infinity >/dev/null
  docker cp "$work/gossamer" "$container-build:/gossamer"
  tests/scripts/give_toolchain.sh "$container-build"
  for step in scripts/install_deps.sh scripts/configure.sh \
    'cmake --build --preset release --target gossamer' \
    'cpack --config build/release/CPackConfig.cmake -B /made'; do
    quietly docker exec -w /gossamer "$container-build" bash -ec "$step"
  done
  docker cp "$container-build:/made/." "$work/package"
  rm -rf "$work/package/_CPack_Packages"
fi
dpkg-deb --info "$work"/package/gossamer_*.deb
cp -r tests/scripts/three_ways.sh examples/own_compressor examples/own_module "$work/package"

docker run --detach --init --network=host --name "$container" "$image" sleep infinity >/dev/null
docker cp "$work/package" "$container:/package"
as_user() { docker exec -w /tmp --env HOME=/tmp --user 1000:1000 "$container" bash -ec "$1"; }

quietly docker exec "$container" apt-get update
install() {
  quietly docker exec -w /package --env DEBIAN_FRONTEND=noninteractive "$container" bash -c "apt-get install --yes $*"
}
install './gossamer_*.deb'
as_user 'gossamer --version'
as_user 'dpkg --listfiles gossamer | grep /man1/gossamer.1'
as_user '. /usr/share/bash-completion/completions/gossamer && complete -p gossamer'
as_user 'bash /package/three_ways.sh gossamer /usr/share/gossamer/federation.ini'

tests/scripts/give_toolchain.sh "$container"
install --no-install-recommends libc6-dev binutils ninja-build
as_user 'cmake -G Ninja -S /package/own_compressor -B example && cmake --build example'
as_user 'bash /package/three_ways.sh example/own_compressor --compression.up powers_of_two'

install --no-install-recommends libtorch-dev
as_user 'cmake -G Ninja -S /package/own_module -B module && cmake --build module'
as_user 'MODEL=net bash /package/three_ways.sh module/own_module /package/own_module/stripes.ini'
