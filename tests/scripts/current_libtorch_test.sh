#!/usr/bin/env bash
# The quickstart with PyPI's current PyTorch, in a copy of the checkout. Then the installed program, and the program's
# quick integration tests, with those on the stand-in for a GPU.
#   current_libtorch_test.sh ENVIRONMENT [CMAKE_OPTION...]     ENVIRONMENT: as for tests/python/current_packages.sh
set -euo pipefail
source=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[[ -f $1/requirements.txt ]] || "$source/tests/python/current_packages.sh" "$1"
"$source/tests/scripts/commit_copy.sh" "$source" "$work/project"
cd "$work/project"

scripts/configure.sh "${@:2}" --log-level=WARNING
scripts/quickstart.sh --torch "$1/bin/python"
cmake --install build/release --prefix "$work/installed" >/dev/null
ldd "$work/installed/lib/libgossamer_cli.so" | grep -F "$(realpath "$1")" | grep -F libtorch_cpu.so
"$work/installed/bin/gossamer" simulate --run.rounds 1 --run.out "$work/run"

binaries=(faults peers private_examples program shards three_ways tree)
cmake --build --preset release -j "$(scripts/jobs.sh)" --target test_programs "${binaries[@]/%/_tests}"
run=(ctest --test-dir build/release --output-on-failure --no-tests=error -j "$(nproc)")
status=0
# CUDA's libraries do not even load within the limits on memory of integration.inputs.
"${run[@]}" -LE slow -E '^integration\.inputs$' -R "^integration\.|^($(IFS='|' && echo "${binaries[*]}"))_tests$" || status=1
"${run[@]}" -R '^integration\.gpu_stand_in_slow$' || status=1
cat build/release/results/* >"${GOSSAMER_TEST_REPORT:-/dev/null}"
exit $status
