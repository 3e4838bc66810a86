#!/usr/bin/env bash
# Installs what Gossamer is built from, out of the distribution's packages (Debian 12, Ubuntu 24.04).
# Touches nothing, and needs neither root nor a network, when everything is there.
# Without GCC 16 and CMake 4.4, or where the packages cannot be installed,
# conda-forge's packages of environment.yml go into build/conda (scripts/conda.sh).
#
# Ubuntu 24.04 has no package of libtorch: there pip puts the PyTorch of tests/python/pinned.txt into .pytorch/, where the
# configuration finds it. A libtorch that Torch_DIR, CMAKE_PREFIX_PATH or the build names, or in .libtorch/, comes first.
#
#   scripts/install_deps.sh            what the build and the program need
#   scripts/install_deps.sh --python   only what `pip install .` needs
#   scripts/install_deps.sh --short-tests
#                                      and what scripts/test.sh needs
#   scripts/install_deps.sh --tests    and what scripts/test.sh --full needs
#   scripts/install_deps.sh --ci       and what scripts/test.sh --ci needs: linters, clang, Dask and mpi4py
#   scripts/install_deps.sh --slow     and what its slow tests need: a Slurm cluster on one machine, arm64
#   scripts/install_deps.sh --conda    conda-forge's packages, even where the distribution's could be installed
#   scripts/install_deps.sh --list     only print the packages that are missing
set -euo pipefail
# shellcheck source=scripts/conda.sh
source "$(dirname "$0")/conda.sh"

# The distribution's g++ brings the C library's headers, and compiles for nvcc.
packages=(
  g++ ninja-build ccache pkg-config ca-certificates curl dpkg-dev file
  libtorch-dev libopenblas0-pthread libopenmpi-dev openmpi-bin libzmq3-dev cppzmq-dev libcereal-dev
  libboost-program-options-dev libgtest-dev libgmock-dev libbenchmark-dev libspdlog-dev nlohmann-json3-dev
  libxxhash-dev libutf8proc-dev libhwy-dev libsodium-dev libssl-dev libboost-dev zlib1g-dev gnuplot-nox libjs-chart.js
  libstb-dev libpng-dev libjpeg-dev libtiff-dev libwebp-dev libonnx-dev libprotobuf-dev
)
short_test_packages=(lld python3-torch python3-numpy python3-cloudpickle)
# scikit-learn is what first models are compared with.
test_packages=(
  git openssl python3-pil python3-sklearn python3-pandas python3-matplotlib python3-onnx python3-nbclient python3-ipykernel
  libboost-context-dev
)
test_packages+=("${short_test_packages[@]}")
# Clang brings libFuzzer; Gloo is what all-reduce is compared with.
ci_packages=(clang-22 libclang-rt-22-dev libgloo-dev clang-format clang-tidy-22 shellcheck flake8 mypy python3-venv
  python3-distributed python3-mpi4py iproute2 hostname)
slow_packages=(debootstrap slurm-wlm munge qemu-user-static chromium nginx-light tinyproxy-bin)
# One line, which cmake/GossamerWheel.cmake reads. pip brings CMake and Ninja.
wheel_packages=(g++ pkg-config libzmq3-dev cppzmq-dev libsodium-dev libssl-dev libboost-dev libxxhash-dev libutf8proc-dev libhwy-dev libspdlog-dev nlohmann-json3-dev libcereal-dev)

fail() {
  echo "install_deps.sh: $*" >&2
  exit 1
}

list_only=false wants_conda=false conda_serves=true needs_cmake=true
for argument in "$@"; do
  case $argument in
    --python) packages=("${wheel_packages[@]}" python3-venv) conda_serves=false needs_cmake=false ;;
    --short-tests) packages+=("${short_test_packages[@]}") ;;
    --tests) packages+=("${test_packages[@]}") ;;
    --ci) packages+=("${test_packages[@]}" "${ci_packages[@]}") conda_serves=false ;;
    --slow) packages+=("${test_packages[@]}" "${ci_packages[@]}" "${slow_packages[@]}") conda_serves=false ;;
    --conda) wants_conda=true ;;
    --list) list_only=true ;;
    *)
      echo "usage: scripts/install_deps.sh [--python | --short-tests | --tests | --ci | --slow] [--conda | --list]   (unknown: $argument)" >&2
      exit 2
      ;;
  esac
done

can_use_conda() { $conda_serves && ! $list_only && conda_tool >/dev/null; }

# turn_to_conda REASON: ends the script.
turn_to_conda() {
  if can_use_conda; then
    install_from_conda
    exit
  fi
  ! $conda_serves || fail "install micromamba, mamba or conda, and run this again; otherwise $1"
  fail "$1 (docs/install.md has another way)"
}

if $conda_serves && ! $list_only && { $wants_conda || has_conda_environment; }; then
  install_from_conda
  exit
fi
! $wants_conda || fail "--conda works alone or with --tests; for the Python package run scripts/build_wheel.sh --conda"

command -v dpkg-query >/dev/null ||
  turn_to_conda "this system, which has no dpkg, needs these packages' counterparts: ${packages[*]}"

# is_at_least VERSION COMMAND...: the first number that the command prints.
is_at_least() {
  [[ $("${@:2}" 2>/dev/null) =~ [0-9][0-9.]* ]] && printf '%s\n' "$1" "${BASH_REMATCH[0]}" | sort --version-sort --check=quiet
}
if ! $list_only; then
  # shellcheck disable=SC2086  # CXX may have arguments
  is_at_least 16 ${CXX:-c++} -dumpversion || turn_to_conda "GCC 16 is needed, as c++ or in CXX"
  ! $needs_cmake || is_at_least 4.4 cmake --version || turn_to_conda "CMake 4.4 is needed"
fi

# An installed package counts under its own name and under every name that it provides.
installed=$(dpkg-query -W -f='${db:Status-Status} ${Package}, ${Provides}\n' |
  sed -n 's/^installed //p' | tr ',' '\n' | sed 's/^ *//; s/ .*//' | sort -u)
root=$(cd "$(dirname "$0")/.." && pwd)
pytorch=$root/.pytorch
has_own_libtorch() {
  local prefix prefixes
  IFS=: read -ra prefixes <<<"${CMAKE_PREFIX_PATH:-}"
  for prefix in "${prefixes[@]}"; do
    [[ ! -f $prefix/TorchConfig.cmake && ! -d $prefix/Torch && ! -d $prefix/share/cmake/Torch ]] || return 0
  done
  [[ -n ${Torch_DIR:-} || -d $pytorch/torch || -d $root/.libtorch ]] ||
    grep -qsE '^GOSSAMER_TORCH_PACKAGE:\w+=/' "$root/build/release/CMakeCache.txt"
}
apt_has() { [[ -n $(apt-cache search --names-only "^$1\$") ]]; }
missing=()
for package in "${packages[@]}"; do
  grep -qxF -- "$package" <<<"$installed" && continue
  case $package in
    libtorch-dev) has_own_libtorch && continue ;;
    python3-torch) has_own_libtorch && ! apt_has python3-torch && continue ;;
  esac
  missing+=("$package")
done

if $list_only; then
  ((${#missing[@]} == 0)) || printf '%s\n' "${missing[@]}"
  exit 0
fi
((${#missing[@]})) || exit 0

as_root=()
if (($(id -u) != 0)); then
  # Clusters have sudo too, where it asks for a password and then reports the user.
  if ! command -v sudo >/dev/null || ! { id -nG | grep -qwE 'sudo|wheel|admin' || sudo -nl &>/dev/null; }; then
    turn_to_conda "root or sudo is needed to run: apt-get install ${missing[*]}"
  fi
  as_root=(sudo)
fi

echo "Installing: ${missing[*]}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
log=$work/log
apt() {
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q "$@" </dev/null >"$log" 2>&1 && return
  # The first complaint of apt says what is wrong; the rest follows from it.
  local reason
  reason="apt-get $1 failed: $(grep -m1 -E '^(E|W|Err)' "$log" || tail -n 1 "$log")"
  if grep -qE '^E: (Unable to locate|.* has no installation candidate)' "$log" && can_use_conda; then turn_to_conda ""; fi
  tail -n 20 "$log" >&2
  fail "$reason; docs/install.md shows the way with conda-forge's packages"
}
apt update

# Where apt has no libtorch it has no PyTorch for Python either.
needs_pytorch=false
if [[ " ${missing[*]} " =~ \ (libtorch-dev|python3-torch)\  ]] && ! apt_has libtorch-dev; then
  kept=()
  for package in "${missing[@]}"; do
    case $package in
      libtorch-dev) needs_pytorch=true kept+=(python3-venv) ;;
      python3-torch) ;;
      *) kept+=("$package") ;;
    esac
  done
  missing=("${kept[@]}")
fi

# A machine that has just started often installs updates, and holds the lock meanwhile.
apt install --yes --no-install-recommends "${missing[@]}" -o DPkg::Lock::Timeout=600

$needs_pytorch || exit 0
requirement=$(grep -x 'torch==.*' "$root/tests/python/pinned.txt")
echo "Installing: $requirement into $pytorch"
install_pytorch() { "$pytorch/bin/python" -m pip install "$requirement" "$@" </dev/null >"$log" 2>&1; }
# The tests run with this Python, and need the distribution's packages too.
[[ -x $pytorch/bin/pip ]] || /usr/bin/python3 -m venv --system-site-packages "$pytorch"
# PyPI's build comes with gigabytes of CUDA's libraries.
{ [[ ! -e /dev/nvidia0 ]] && install_pytorch --retries 1 --index-url https://download.pytorch.org/whl/cpu; } || install_pytorch ||
  fail "pip could not install $requirement: $(tail -n 1 "$log"); docs/install.md shows the way with conda-forge's packages"
(cd "$pytorch" && ln -sfn lib/python*/site-packages/torch torch)
