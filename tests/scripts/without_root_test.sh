#!/usr/bin/env bash
# A user of a lab cluster, without root, in a container that has git and micromamba but no compiler: the README's
# commands, this machine's build/release as a peer, a wheel, and Debian's Open MPI as the cluster's own.
# Ends with 77 (skipped) without Docker or micromamba.
#
#   [MICROMAMBA=FILE] tests/scripts/without_root_test.sh CACHE     a folder that keeps packages and compiled objects
set -euo pipefail
cache=$(realpath --canonicalize-missing "$1")
cd "$(dirname "$0")/../.."
if ! micromamba=$(command -v "${MICROMAMBA:-micromamba}") || ! docker info >/dev/null 2>&1; then
  echo "without_root_test.sh: skipped: needs a Docker engine, and micromamba or its path in MICROMAMBA"
  exit 77
fi
fail() {
  echo "without_root_test.sh: $*" >&2
  exit 1
}
container=gossamer-without-root-$$ clone=/home/user/gossamer authorities=/etc/ssl/certs/ca-certificates.crt
work=$(mktemp -d)
trap 'docker rm --force "$container" >/dev/null 2>&1; rm -rf "$work"' EXIT
mkdir -p "$cache" "$work/common"
chmod 777 "$cache" "$work/common"

# The packages are those that Rocky 8 would get.
docker run --detach --init --network=host --tmpfs /dev/shm:exec,size=6g --name "$container" \
  --volume "$(realpath "$micromamba"):/usr/local/bin/micromamba:ro" --volume "$cache:/home/user/.cache" \
  --volume "$work/common:$work/common" --volume "${SSL_CERT_FILE:-$authorities}:$authorities:ro" \
  --env={SSL_CERT_FILE,CURL_CA_BUNDLE}=$authorities --env CONDA_PKGS_DIRS=/home/user/.cache/packages \
  --env CONDA_OVERRIDE_GLIBC=2.28 debian:bookworm-slim sleep 4h >/dev/null
as_root() { docker exec --env DEBIAN_FRONTEND=noninteractive "$container" sh -ec "$1" >/dev/null; }
enter=(docker exec --user user --workdir "$clone" "$container")
as_user() {
  echo "-- after $SECONDS s: $1" >&2
  "${enter[@]}" bash -o pipefail -ec "$1"
}
git clone --quiet . "$work/gossamer"
docker cp "$work/gossamer" "$container:$clone"
as_root "useradd user; chown user /home/user; chown -R user $clone
  apt-get update; apt-get install --yes --no-install-recommends git"
as_user '! command -v cc c++ cmake ld sudo python3'

# Warnings are errors from the start, so that one build serves.
printf 'set(%s ON CACHE BOOL "" FORCE)\n' GOSSAMER_WARNINGS CMAKE_COMPILE_WARNING_AS_ERROR >"$work/common/strict.cmake"
as_user "CMAKE_TOOLCHAIN_FILE=$work/common/strict.cmake scripts/quickstart.sh" | tee "$work/log"
as_user '! grep -A3 "CMake.* Warning" build/logs/quickstart.log'
as_user 'scripts/quickstart.sh --conda' >"$work/again"
! grep -E 'Installing|Building' "$work/again" || fail "the second quickstart did not find everything done"
cluster="env OMPI_MCA_{btl,oob}_tcp_if_include=lo $(grep '^mpirun ' README.md)"
as_user "$(grep -o 'export PATH=.*' "$work/log"); mpirun --version | grep -F ') 5.'; $cluster"
as_user 'cd runs; echo "no library" >libutil.so.1
  env -i ../build/release/gossamer simulate --run.rounds 2 --run.out bare; test -s bare/curve.svg'
TMPDIR=$work/common /usr/bin/python3 -B tests/scripts/two_builds.py "$PWD/build/release/gossamer" "$container" \
  "$clone/build/release/gossamer"

# shellcheck disable=SC2016  # expanded in the container
as_user 'wheel=$(scripts/build_wheel.sh --conda)
  build/conda_wheel/bin/auditwheel show "$wheel" | tr "\n" " " | grep -E "platform +tag: +\"manylinux_2_(1.|2[0-8])_"
  build/conda_wheel/bin/python -m venv ~/venv
  . ~/venv/bin/activate
  pip install --quiet "$wheel"
  python tests/python/readme_test.py'

status=0
as_user 'scripts/test.sh --conda --full' || status=1
echo "-- the reasons of the skipped tests"
as_user 'cat build/reports/quick.xml build/release/Testing/Temporary/LastTest.log' |
  sed -nE '/: Skipped$/{n;p}; s/.* is skipped \((.*)\)$/\1/p; s/.*skipped: //p' | sort -u

as_root 'apt-get install --yes --no-install-recommends libopenmpi-dev openmpi-bin'
as_user 'scripts/quickstart.sh --conda --mpi mpicc'
as_user 'ldd build/release/libgossamer_cli.so | grep -E "libmpi.* => (/usr)?/lib/"'
as_user "mpirun --version | grep -F ') 4.'; $cluster; tests/scripts/three_ways.sh build/release/gossamer"
exit $status
