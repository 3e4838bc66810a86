#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests. It goes on from the objects of scripts/quickstart.sh.
# The last line is "N passed, N failed, N skipped" over all suites; the exit code is 0 if nothing failed.
#
#   scripts/test.sh                  the tests of the program, the libraries and the Python package
#   scripts/test.sh --ci             and the benchmarks' tests, linters, the manual's site, and one sanitizer
#   scripts/test.sh --all [PART...]  these parts, or all of them, which takes many hours
#   scripts/test.sh --chaos          the same as --all chaos kills
#   scripts/test.sh --parts          prints the names of the parts
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
exec </dev/null

# Each has a function part_NAME or an entry in slow_tests.
all_parts=(quick lint site asan tsan fuzz cuda current wheel pythons slow oracles network chaos kills
  experiments-{fedavg,methods,privacy} asan-torch tsan-torch package package-debian-13 arm64 docker fresh-machine)

last_release=1b86fe9

refuse() {
  echo "usage: scripts/test.sh [--ci | --all [PART...] | --chaos | --parts]   (unknown: $1)" >&2
  exit 2
}

tier=${1:-}
parts=("${@:2}")
case $tier in
  '' | --ci | --chaos | --parts) (($# < 2)) || refuse "$2" ;;
  --all) for part in "${parts[@]}"; do [[ " ${all_parts[*]} " == *" $part "* ]] || refuse "$part"; done ;;
  *) refuse "$tier" ;;
esac
case $tier in
  --parts) exec printf '%s\n' "${all_parts[@]}" ;;
  --chaos) tier=--all parts=(chaos kills) ;;
  --all) ((${#parts[@]})) || parts=("${all_parts[@]}") ;;
esac
case $tier in
  --all) scripts/install_deps.sh --slow ;;
  --ci) scripts/install_deps.sh --ci ;;
  *) scripts/install_deps.sh --tests ;;
esac || exit 1

jobs=$(nproc)
reports=$PWD/build/reports
rm -rf "$reports"
mkdir -p "$reports"

# More ranks than cores; Open MPI refuses that, and root, unless told that it is meant.
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
if ((EUID == 0)); then
  export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
fi
export UBSAN_OPTIONS=print_stacktrace=1
# The environment with PyPI's current packages, which outlives the clone.
current_python=${XDG_CACHE_HOME:-$HOME/.cache}/gossamer/current_python

# Starts the clock of the suite NAME.
begin() {
  name=$1 began=$SECONDS built=0
  printf '\n== %s\n' "$name"
}

# record STATUS [options of test_report.py add]: ends the suite.
record() {
  scripts/test_report.py add "$name" "$1" "$built" $((SECONDS - began - built)) "${@:2}" || exit 1
}

# build PRESET TARGET...: a failure ends the suite.
build() {
  local preset=$1 configure=(cmake --preset "$1") status=0
  [[ $preset != release ]] || configure=(scripts/configure.sh "${release_options[@]}")
  { "${configure[@]}" --log-level=WARNING && cmake --build --preset "$preset" -j "$jobs" --target "${@:2}"; } 2>&1 |
    tee "$reports/$name.log" || status=1
  built=$((SECONDS - began))
  # Users' builds go on after a warning, since they cannot mend what a newer compiler finds. Ours do not.
  if ((status == 0)) && [[ -n $tier ]] && grep -q ': warning: ' "$reports/$name.log"; then
    grep ': warning: ' "$reports/$name.log" >"$reports/warnings.log"
    scripts/test_report.py add warnings 1 0 0 --test "the compiler's, in $name" || exit 1
  fi
  ((status == 0)) || record 1 --test "the build"
  return $status
}

# run_tests PRESET [ctest options]: ends the suite.
run_tests() {
  rm -f "build/$1/results/"*
  ctest --test-dir "build/$1" --output-on-failure --no-tests=error -j "$jobs" --output-junit "$reports/$name.xml" \
    --test-output-truncation head "${@:2}"
  record $? --ctest "build/$1"
}

# suite NAME PRESET [ctest options]
suite() {
  begin "$1"
  build "$2" all && run_tests "${@:2}"
}

# run_script COMMAND...: ends the suite. Exit code 77 means that this machine cannot run it.
run_script() {
  local status=0 remark=()
  GOSSAMER_TEST_REPORT=$reports/$name.txt "$@" 2>&1 | tee "$reports/$name.log" || status=$?
  ((status != 77)) || remark=(--remark "$(tail -n 1 "$reports/$name.log")")
  record $status "${remark[@]}"
}

# script NAME COMMAND...
script() {
  begin "$1"
  run_script "${@:2}"
}

# not_run NAME REASON
not_run() {
  begin "$1"
  echo "$2"
  record 77 --remark "not run: $1: $2"
}

release_options=(-DGOSSAMER_BUILD_TESTS=ON "-DGOSSAMER_CURRENT_PYTHON=$current_python")
[[ -z $tier ]] || release_options+=(-DGOSSAMER_WITH_BENCHMARKS=ON)
# Turning warnings on compiles everything again, which the other parts need not wait for.
if [[ $tier == --ci || " ${parts[*]} " == *" quick "* ]]; then release_options+=(-DGOSSAMER_WARNINGS=ON); fi

# The slow tests of each part. The part `slow` has all others.
declare -A slow_tests=(
  [current]='current|^oracles\.pretrained'
  [wheel]='^python\.installed_from'
  [oracles]='^oracles\.(.*_long|pipelines)$'
  [network]='^network\.(hosts|slow_line|slurm|slurm_ddp|dead_rank|idle|mortal_ring|status_page|ingress)$'
  [kills]='^network\.(kills|mortal_ddp)$'
  [experiments-fedavg]='^experiments\.(fed|digits|pruned)'
  [experiments-privacy]='^experiments\.dp_'
  [experiments-methods]='^experiments\.(every_method|adaptive_tau|easgd|stragglers|compression|codistillation)'
)

# Many of these tests wait for processes and sockets, so one more job than cores keeps the cores busy.
part_quick() { suite quick release -LE "${1:-slow}" -j $((jobs + 1)); }
part_lint() {
  begin lint
  # Some files include headers that the build writes.
  build release gossamer_headers || return
  if [[ $tier == --all ]]; then run_script scripts/lint.sh --all; else run_script scripts/lint.sh; fi
}
part_site() { script site scripts/build_docs.sh; }
# These two leave out tests that start a compiler or a script, and no code of the build.
part_asan() { suite asan asan -LE slow -E '^(order\.|get_data_)'; }
part_tsan() {
  begin tsan
  build tsan thread_tests && run_tests tsan -L threads
}
part_fuzz() {
  begin fuzz
  build asan fuzzers && run_script scripts/fuzz.sh "${1:-60}"
}
part_cuda() {
  if [[ -z $(PATH=$PATH:/usr/local/cuda/bin command -v "${CUDACXX:-nvcc}") ]]; then
    not_run cuda "nvcc was not found"
    return
  fi
  begin cuda
  build cuda gossamer compression_cuda_tests && run_tests cuda -R '^compression_cuda_tests$'
}
part_pythons() {
  begin pythons
  build release gossamer &&
    GOSSAMER=$PWD/build/release/gossamer run_script tests/scripts/wheel_test.sh pythons "${current_python%/*}"
}
part_slow() { suite slow release -L slow -E "$(IFS='|' && echo "${slow_tests[*]}")"; }
part_chaos() { GOSSAMER_CHAOS_SEEDS=100000 suite chaos release -R '^(server|summed|restarts)_tests$'; }
# Open MPI leaks by design and is not instrumented.
part_asan-torch() { suite asan-torch asan-torch -LE 'slow|mpi'; }
part_tsan-torch() { suite tsan-torch tsan-torch -LE 'slow|mpi'; }
part_package() {
  begin package
  build release gossamer && run_script tests/scripts/package_test.sh
}
part_package-debian-13() { script package-debian-13 tests/scripts/package_test.sh trixie; }
part_arm64() {
  begin arm64
  build release gossamer && run_script tests/scripts/arm64_test.sh
}
part_docker() { script docker docker/test.sh; }
part_fresh-machine() { script fresh-machine tests/scripts/fresh_machine_test.sh; }

ci() {
  part_quick
  part_lint
  part_site
  if cmp -s tests/python/requirements.txt "$current_python/requirements.txt"; then
    suite current release -R '^python\.current\.' -E _slow -FS current_python
  else
    not_run current "there is no environment with the current packages; scripts/test.sh --all current makes it"
  fi
  if git diff --quiet "$last_release" -- '*.cu' compression/cuda; then
    not_run cuda "its files are those of the last release; scripts/test.sh --all cuda compiles them"
  else
    part_cuda
  fi
  # Both together take too long.
  if [[ $(git rev-parse HEAD) == *[13579bdf] ]]; then
    part_tsan
    not_run asan "it is the turn of tsan, since the commit's hash is odd; scripts/test.sh --all asan fuzz runs it"
  else
    part_asan
    part_fuzz 3
    not_run tsan "it is the turn of asan, since the commit's hash is even; scripts/test.sh --all tsan runs it"
  fi
}

case $tier in
  --all)
    for part in "${parts[@]}"; do
      if [[ -v slow_tests[$part] ]]; then
        suite "$part" release -L slow -R "${slow_tests[$part]}"
      else
        "part_$part"
      fi
    done
    ;;
  --ci) ci ;;
  *) part_quick 'slow|linters' ;;
esac
exec scripts/test_report.py summary
