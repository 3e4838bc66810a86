#!/usr/bin/env bash
# Configures build/release for scripts/quickstart.sh and scripts/test.sh, which share its objects. A first configuration
# leaves out the tests, the benchmarks, warnings and, without a GPU, CUDA. A later one changes only the given options.
#
#   scripts/configure.sh [-DOPTION=VALUE...]
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/conda.sh
enter_environment "$conda_prefix"

[[ ! -f build/release/build.ninja ]] || exec cmake build/release "$@"
options=(-DGOSSAMER_BUILD_TESTS=OFF -DGOSSAMER_WITH_BENCHMARKS=OFF -DGOSSAMER_WARNINGS=OFF)
[[ -e /dev/nvidia0 ]] || options+=(-DGOSSAMER_CUDA=OFF)
exec cmake --preset release "${options[@]}" "$@"
