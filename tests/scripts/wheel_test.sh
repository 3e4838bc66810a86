#!/usr/bin/env bash
# Installs the Python package into a new virtual environment outside the checkout, from a wheel, a git URL or a clone,
# and runs the README's example there, and then beside PyTorch and pyzmq. Prints the wheel's size, the time of the
# import and the time to the first curve.
#
#   tests/scripts/wheel_test.sh wheel|git|clone PYTHON     PYTHON: one that has PyTorch, pyzmq and cloudpickle
#   WHEEL=FILE tests/scripts/wheel_test.sh wheel PYTHON     tests this wheel
#
# `pythons` runs the package's tests from the wheel instead: on Debian's Python with the lowest Flower that pyproject.toml
# allows, and on conda-forge's newest Python. Both environments stay in FOLDER. TESTS replaces the list of files.
#
#   [WHEEL=FILE] [TESTS="arrays_test.py ..."] GOSSAMER=PROGRAM tests/scripts/wheel_test.sh pythons FOLDER
set -euo pipefail
way=$1
source=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() {
  echo "wheel_test.sh: $*" >&2
  exit 1
}
unset PYTHONPATH GOSSAMER_LIBRARY LD_LIBRARY_PATH
wheel=${WHEEL:+$(realpath "$WHEEL")}
[[ $way == pythons ]] && environments=$(realpath --canonicalize-missing "$2") || crowded_python=$2
cd "$work"

make_wheel() {
  # A folder that stays lets the next build go on from this one's objects.
  [[ -n $wheel ]] || wheel=$(SKBUILD_BUILD_DIR=$source/build/wheel "$source/scripts/build_wheel.sh" "$work/dist")
}

# test_on NAME PACKAGE...: adds the results to the report, and sets `status` if a test fails.
test_on() {
  local environment=$environments/$1_python file
  "$source/tests/python/current_packages.sh" "$environment" cloudpickle jax matplotlib numpy onnx pandas safetensors \
    torch "${@:2}"
  "$environment/bin/uv" pip install --quiet --python "$environment/bin/python" --reinstall-package gossamer "$wheel"
  "$environment/bin/python" -c 'import sys, importlib.metadata as m; print(sys.version, "with Flower", m.version("flwr"))'
  for file in "${files[@]}"; do
    GOSSAMER_TEST_REPORT=$work/results PYTHONPYCACHEPREFIX=$environment/bytecode \
      timeout 1800 "$environment/bin/python" "$source/tests/support/runner.py" "$source/tests/python/$file" || {
      status=1
      grep -q ^failed results || echo "failed 0 0 file" >>results
    }
    sed -E "s/[^ ]+$/$1.${file%_test.py}.&/" results >>"$report"
  done
}

if [[ $way == pythons ]]; then
  export OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 FLWR_TELEMETRY_ENABLED=0
  report=${GOSSAMER_TEST_REPORT:-/dev/null} status=0
  : >"$report"
  # The quick tests, and the slow ones that start workers.
  quick=$(find "$source/tests/python" -name '*_test.py' ! -name '*_slow_test.py' -printf '%f\n' | sort | xargs)
  read -ra files <<<"${TESTS:-$quick simulate_pytorch_slow_test.py workers_slow_test.py}"
  lowest_flower=$(sed -nE 's/^flower = .*"flwr>=([0-9.]+).*/\1/p' "$source/pyproject.toml")
  [[ -n $lowest_flower ]] || fail "the extra flower has no lower bound"
  make_wheel
  test_on oldest "flwr==$lowest_flower"
  if command -v micromamba >/dev/null; then
    [[ -d $environments/newest_python/conda-meta ]] && action=update || action=create
    micromamba "$action" --quiet --yes --prefix "$environments/newest_python" --override-channels --channel conda-forge python pip
    test_on newest flwr
  else
    echo "skipped 0 0 newest.without_micromamba" >>"$report"
    echo "skipped: micromamba was not found, so conda-forge's Python is not tested"
    ((status)) || status=77
  fi
  exit $status
fi

/usr/bin/python3 -m venv .venv
# shellcheck source=/dev/null
. .venv/bin/activate
if [[ $way == wheel ]]; then
  make_wheel
  bytes=$(stat --format=%s "$wheel")
  echo "${wheel##*/}: $bytes bytes"
  ((bytes < 15000000)) || fail "the wheel has 15 MB or more"
  [[ $wheel == *-py3-none-manylinux_* ]] || fail "the wheel is not for every Python and every Linux"
  tag=${wheel##*-}
  "$source/build/wheel_tools/bin/auditwheel" show "$wheel" | tr '\n' ' ' >audit
  grep -qE "consistent +with +the +following +platform +tag: +\"${tag%%.*}\"" audit || fail "auditwheel says: $(<audit)"
  pip install --quiet "$wheel"
else
  "$source/tests/scripts/commit_copy.sh" "$source" "$work/repository"
  if [[ $way == git ]]; then
    pip install --quiet "git+file://$work/repository"
  else
    (cd repository && time pip install .)
  fi
fi

installed=$(date +%s.%N)
python "$source/tests/python/readme_test.py"
awk -v from="$installed" -v to="$(date +%s.%N)" 'BEGIN { printf "first curve: %.1f s after the installation\n", to - from }'

packages=$(echo "$work"/.venv/lib/python3*/site-packages)
library=$packages/gossamer/libgossamer.so
[[ -f $packages/gossamer/py.typed ]] || fail "the package does not say that it is typed"
! nm --dynamic --defined-only "$library" | grep -viE ' gossamer_' || fail "the library exports foreign symbols"
! ldd "$library" | grep -E 'lib(torch|c10|mpi)|not found' || fail "the library needs libtorch, MPI or a missing library"
if [[ $way == wheel ]]; then
  ! ldd "$library" | grep -vE "gossamer\.libs/|ld-linux|linux-vdso|lib(c|dl|m|pthread|resolv|gcc_s|stdc\+\+)\.so" ||
    fail "the library needs more of the system than its C and C++ libraries"
  licences=$(echo "$packages"/gossamer-*.dist-info)/licenses
  for file in README libzmq5.txt libsodium23.txt nlohmann-json3-dev.txt common-licenses/Apache-2.0; do
    [[ -s $licences/$file ]] || fail "the wheel lacks licenses/$file"
  done
fi

mkdir alone
cp -r "$packages"/gossamer* alone
PYTHONPATH=$work/alone "$crowded_python" -B "$source/tests/python/beside_others.py"
