#!/usr/bin/env bash
# Unpacks Debian's libraries and headers for arm64 in build/arm64_sysroot, for `cmake --preset arm64`. They come from apt's
# sources on this machine, whose own packages stay as they are. Nothing is done if the folder exists.
# Debian's cross compiler is too old, so conda-forge's goes into build/arm64_compiler.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/conda.sh
create_environment "$PWD/build/arm64_compiler" 'gxx_impl_linux-aarch64>=15'
rm -f build/arm64_compiler/lib/gcc/aarch64*/*/specs  # or the programs would look for their libraries in this folder
root=$PWD/build/arm64_sysroot
[[ ! -d $root ]] || exit 0

packages=(
  libtorch-dev libopenblas0-pthread libzmq3-dev cppzmq-dev libssl-dev libcereal-dev libboost-program-options-dev libspdlog-dev
  nlohmann-json3-dev libxxhash-dev libutf8proc-dev libhwy-dev libsodium-dev zlib1g-dev libc6-dev
  libstb-dev libpng-dev libjpeg-dev libtiff-dev libwebp-dev libonnx-dev
)

work=$root.part
rm -rf "$work"
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{apt/lists/partial,apt/cache/archives/partial,usr/lib}
ln -s usr/lib "$work/lib"
touch "$work/apt/status"

log=$work/apt/log
apt() {
  apt-get -q -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$work/apt" \
    -o Dir::State::status="$work/apt/status" -o Dir::Cache="$work/apt/cache" "$@" >"$log" 2>&1 </dev/null || {
    echo "arm64_sysroot.sh: apt-get $1 failed: $(grep -m1 -E '^(E|W|Err)' "$log" || tail -n 1 "$log")" >&2
    exit 1
  }
}
echo "Fetching 250 MB of packages for arm64"
apt update
apt install --yes --no-install-recommends --download-only "${packages[@]}"
for package in "$work"/apt/cache/archives/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar --extract --directory="$work" --keep-directory-symlink --no-same-owner \
    --exclude='./usr/share/[!cp]*' --exclude=./etc --exclude=./var --exclude=./usr/bin
done

# What the packages' own scripts would do.
libraries=$work/usr/lib/aarch64-linux-gnu
ln -sf openblas-pthread/lib{blas.so.3,lapack.so.3,openblas.so.0} "$libraries"
# The linker and the emulator see the folder as the root of a system; a link to /lib would leave it.
find "$work" -type l -lname '/*' -printf '%p %l\n' | while read -r link target; do
  ln -sfn --relative "$work$target" "$link"
done
sed -i "s|=/usr|=$root/usr|" "$libraries"/pkgconfig/*.pc
rm -r "$work/apt"
mv "$work" "$root"
