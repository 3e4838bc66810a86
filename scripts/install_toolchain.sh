#!/usr/bin/env bash
# Makes conda-forge's GCC 16 and CMake 4.4 the defaults of a Debian or Ubuntu machine whose own are older. They build
# against the distribution's libraries. It needs root, and micromamba, mamba or conda.
#
# They lie in /opt/gossamer-toolchain, and /usr/local has links to them and to the compiler's run-time libraries.
set -euo pipefail
# shellcheck source=scripts/conda.sh
source "$(dirname "$0")/conda.sh"
((EUID == 0 && $# == 0)) || {
  echo "usage: scripts/install_toolchain.sh   (as root)" >&2
  exit 2
}
prefix=/opt/gossamer-toolchain
conda_root=$prefix  # for the logs, which root would own in the clone
machine=$(uname -m)
multiarch=$machine-linux-gnu

create_environment "$prefix/cmake" 'cmake>=4.4'
ln -sf "$prefix"/cmake/bin/{cmake,cpack,ctest} /usr/local/bin

create_environment "$prefix/gcc" "gxx_impl_linux-${machine#x86_}=16"
installation=$(echo "$prefix"/gcc/lib/gcc/*/16*)
rm -f "$installation/specs"  # or every program would look for its libraries in the environment
for name in gcc:gcc cc:gcc g++:g++ c++:g++; do
  rm -f "/usr/local/bin/${name%:*}"
  cat >"/usr/local/bin/${name%:*}" <<WRAPPER
#!/bin/sh
exec $prefix/gcc/bin/$machine-conda-linux-gnu-${name#*:} --sysroot=/ -B/usr/lib/$multiarch -idirafter /usr/include/$multiarch "\$@"
WRAPPER
  chmod +x "/usr/local/bin/${name%:*}"
done

# Newer releases of these also serve the distribution's programs.
mkdir -p "/usr/local/lib/$multiarch"
ln -sf "$prefix"/gcc/lib/lib{stdc++,gcc_s,asan,tsan,ubsan}.so.? "/usr/local/lib/$multiarch"
ldconfig

# Clang, for the linter and the fuzzers, takes the same C++ library.
mkdir -p /usr/lib/llvm-22/bin
echo "--gcc-install-dir=$installation" >"/usr/lib/llvm-22/bin/$(uname -m | sed 's/x86_64/&-pc/; s/aarch64/&-unknown/')-linux-gnu.cfg"
