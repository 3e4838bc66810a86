#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests. It goes on from the objects of scripts/quickstart.sh.
# The last line is "N passed, N failed, N skipped" over all suites; the exit code is 0 if nothing failed.
#
#   scripts/test.sh                  the tests that show that this installation works
#   scripts/test.sh --full           the tests of the program, the libraries and the Python package
#   scripts/test.sh --conda [--full] the same with conda-forge's packages, as for scripts/quickstart.sh
#   scripts/test.sh --ci             linters, the manual, a build without warnings, those tests and some with PyPI's
#                                    frameworks, until a step fails
#   scripts/test.sh --only REGEX[:CASES] [--repeat N]
#                                    builds and runs the tests with such names; CASES is a pattern like 'Rng.*'
#   scripts/test.sh --all [PART...]  these parts, or all of them, which takes many hours
#   scripts/test.sh --chaos          the same as --all chaos kills
#   scripts/test.sh --parts          prints the names of the parts
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
exec </dev/null
source scripts/conda.sh
source scripts/nvcc.sh

# Each has a function part_NAME or an entry in slow_tests.
all_parts=(quick lint site asan tsan fuzz cuda current current-libtorch wheel pythons slow oracles network chaos kills
  experiments-{fedavg,methods,privacy} asan-torch tsan-torch package package-debian-13 arm64 docker fresh-machine
  without-root ubuntu-versions)

refuse() {
  echo "usage: scripts/test.sh [[--conda] [--full] | --ci | --only REGEX[:CASES] [--repeat N] | --all [PART...] | --chaos | --parts]   ($1)" >&2
  exit 2
}

wants_conda=false
case "$*" in
  --conda) wants_conda=true && set -- ;;
  '--conda --full' | '--full --conda') wants_conda=true && set -- --full ;;
esac
tier=${1:-}
parts=("${@:2}")
case $tier in
  '' | --full | --ci | --chaos | --parts) (($# < 2)) || refuse "unknown: $2" ;;
  --all) for part in "${parts[@]}"; do [[ " ${all_parts[*]} " == *" $part "* ]] || refuse "unknown: $part"; done ;;
  --only)
    [[ ${2:-} == [^:-]* ]] || refuse "REGEX is missing"
    (($# == 2)) || [[ $# == 4 && $3 == --repeat && $4 =~ ^[1-9][0-9]{0,8}$ ]] || refuse "invalid: ${*:3}"
    ;;
  *) refuse "unknown: $tier" ;;
esac
case $tier in
  --parts) exec printf '%s\n' "${all_parts[@]}" ;;
  --chaos) tier=--all parts=(chaos kills) ;;
  --all) ((${#parts[@]})) || parts=("${all_parts[@]}") ;;
esac
if $wants_conda || has_conda_environment; then
  [[ $tier != --ci && $tier != --all ]] || refuse "$1 needs Debian's packages, in a clone without build/conda"
  needs=--conda
else
  case $tier in
    --all) needs=--slow ;;
    --ci | --only) needs=--ci ;;
    --full) needs=--tests ;;
    *) needs=--short-tests ;;
  esac
fi
scripts/install_deps.sh "$needs" || exit 1
enter_environment "$conda_prefix"

jobs=$(scripts/jobs.sh)
export CMAKE_BUILD_PARALLEL_LEVEL=$jobs  # also for the builds that tests start
reports=$PWD/build/reports
rm -rf "$reports"
mkdir -p "$reports"

# More ranks than cores; Open MPI refuses that, and root, unless told that it is meant.
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
if ((EUID == 0)); then
  export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
fi
export UBSAN_OPTIONS=print_stacktrace=1 PYTHONHASHSEED=0
# These choose cases and seeds, and the gate's are always the same.
[[ $tier != --ci ]] || unset SEED SEEDS GOSSAMER_{ALL_BITS,ATTEMPTS,CHAOS_SEED,CHAOS_SEEDS,SUM_SEEDS,TRANSFER_BYTES} \
  "${!GOSSAMER_TEST_@}" "${!GTEST_@}"
# The environments with PyPI's packages, which outlive the clone.
current_python=${XDG_CACHE_HOME:-$HOME/.cache}/gossamer/current_python
pinned_python=${current_python%/*}/pinned_python

# One set of flags for all but the users' two commands, which keep those that the build has.
release_options=(-DGOSSAMER_BUILD_TESTS=ON "-DGOSSAMER_CURRENT_PYTHON=$current_python" "-DGOSSAMER_PINNED_PYTHON=$pinned_python")
strict=(-DGOSSAMER_WARNINGS=ON -DCMAKE_COMPILE_WARNING_AS_ERROR=ON)
[[ -z $tier || $tier == --full ]] || release_options+=("${strict[@]}" -DGOSSAMER_WITH_{BENCHMARKS,MPI,ZMQ}=ON -DGOSSAMER_CUDA=OFF)

# Runs sync their files in each round, so quick tests take far less time with their folders in memory.
quick_folder=${TMPDIR:-/tmp} own_folder=
if (($(df --output=avail /dev/shm 2>/dev/null | tail -n 1) + 0 > 4 << 20)) && [[ -w /dev/shm ]] &&
  [[ $(findmnt --noheadings --output OPTIONS --target /dev/shm) != *noexec* ]]; then
  quick_folder=$(mktemp -d /dev/shm/testXXXX) || exit 1
  chmod 1777 "$quick_folder"
  own_folder=$quick_folder
fi
# The tests' sites keep their states out of the user's home.
GOSSAMER_STATE=$(mktemp -d -p "$quick_folder") && chmod 1777 "$GOSSAMER_STATE" || exit 1
export GOSSAMER_STATE
trap 'rm -rf "${own_folder:-$GOSSAMER_STATE}"' EXIT

# Starts the clock of the suite NAME.
begin() {
  name=$1 began=$SECONDS built=0
  printf '\n== %s\n' "$name"
}

# record STATUS [options of test_report.py add]: ends the suite, and fails if that has failed.
status=0
record() {
  scripts/test_report.py add "$name" "$1" "$built" $((SECONDS - began - built)) --command "$command" "${@:2}" && return
  status=1
  return 1
}

# build_step COMMAND...: a failure ends the suite.
build_step() {
  local failed=0
  "$@" 2>&1 | tee "$reports/$name.log" || failed=1
  built=$((SECONDS - began))
  ((failed == 0)) || record 1 --test "the build"
}

# configure PRESET
configure() {
  if [[ $1 == release ]]; then
    build_step scripts/configure.sh "${release_options[@]}" --log-level=WARNING
  else
    build_step cmake --preset "$1" "${strict[@]}" --log-level=WARNING
  fi
}

# compile PRESET TARGET...
compile() { build_step cmake --build --preset "$1" --target "${@:2}"; }
build() { configure "$1" && compile "$@"; }

# run_tests PRESET [ctest options]: ends the suite.
run_tests() {
  local retry=()
  [[ $tier == --all || $tier == --only ]] || retry=(--retry)
  rm -f "build/$1/results/"* "$reports/$name.xml"
  ctest --test-dir "build/$1" --output-on-failure --no-tests=error -j "$jobs" --output-junit "$reports/$name.xml" \
    --test-output-truncation head "${@:2}"
  record $? --ctest "build/$1" "${retry[@]}"
}

# suite NAME PRESET [ctest options]
suite() {
  begin "$1"
  build "$2" all && run_tests "${@:2}"
}

# run_script COMMAND...: ends the suite. Exit code 77 and a line "skipped: REASON" mean that this machine cannot run it.
run_script() {
  GOSSAMER_TEST_REPORT=$reports/$name.txt "$@" 2>&1 | tee "$reports/$name.log"
  record $?
}

# script NAME COMMAND...
script() {
  begin "$1"
  command=${*:2} run_script "${@:2}"
}

# The slow tests of each part. The part `slow` has all others.
declare -A slow_tests=(
  [current]='current|^oracles\.(pretrained|families)'
  [cuda]='_on_fibres_tests$|^integration\.gpu_stand_in_slow$|^oracles\.gpu_stand_in$'
  [wheel]='^python\.installed_from'
  [oracles]='^oracles\.(.*_long|pipelines|peers|on-demand)$'
  [network]='^network\.(hosts|slow_line|slurm|slurm_ddp|dead_rank|idle|mortal_ring|status_page|ingress)$'
  [kills]='^network\.(kills|disturbed|mortal_ddp)$|^integration\.(killed|stopped)_runs_slow$'
  [experiments-fedavg]='^experiments\.(fed|digits|pruned)'
  [experiments-privacy]='^experiments\.dp_'
  [experiments-methods]='^experiments\.(every_method|adaptive_tau|easgd|stragglers|sync_grid|many_peers|compression|codistillation)'
)

# Many of these tests wait for processes and sockets, so one more job than cores keeps the cores busy.
run_quick_tests() { TMPDIR=$quick_folder run_tests release -j $((jobs + 1)) "$@"; }

part_quick() {
  begin quick
  build release all && run_quick_tests -LE "${1:-slow}"
}
part_lint() {
  begin lint
  # Some files include headers that the build writes.
  build release gossamer_headers && run_script scripts/lint.sh --all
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
  build asan fuzzers && run_script scripts/fuzz.sh 60
}
part_cuda() {
  begin stand-ins
  build release test_programs {kernels,trainer}_on_fibres_tests && run_tests release -R "${slow_tests[cuda]}"
  begin cuda
  if ! provide_nvcc python3 || [[ -n ${CUDACXX:-} && -z $(command -v "$CUDACXX") ]]; then
    run_script sh -c 'echo "skipped: nvcc was not found"; exit 77'
    return
  fi
  build cuda gossamer compression_cuda_tests || return
  if [[ -e /dev/nvidia0 ]]; then
    run_tests cuda -R '^compression_cuda_tests$'
  else
    run_script sh -c 'echo "skipped: the kernels compile, but there is no GPU"; exit 77'
  fi
}
part_current-libtorch() {
  script current-libtorch tests/scripts/current_libtorch_test.sh "$current_python" "${release_options[@]}"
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
part_without-root() {
  begin without-root
  build release gossamer && run_script tests/scripts/without_root_test.sh "${current_python%/*}/without_root"
}
part_ubuntu-versions() {
  script ubuntu-versions tests/scripts/ubuntu_versions_test.sh "${current_python%/*}/ubuntu_versions"
}

# The cheapest steps come first. Tests with the label `pages` compare the manual with the program.
ci() {
  script lint scripts/lint.sh --quick &&
    script pages scripts/check_docs.py &&
    part_site &&
    suite build release -L pages &&
    script clang-tidy scripts/lint.sh --tidy &&
    begin quick && run_quick_tests -LE 'slow|pages'
}

# test_names [ctest options]
test_names() { ctest --test-dir build/release --show-only "$@" 2>/dev/null | sed -n 's/^ *Test *#[0-9]*: //p'; }

# binaries_of [ctest options]: a binary's tests are named after it.
binaries_of() { test_names "$@" | grep -oE '^\w+_tests\b' | sort -u; }

short() {
  local targets
  begin short
  configure release || return
  mapfile -t targets < <(binaries_of -L short)
  compile release gossamer_c preloaded "${targets[@]}" && run_quick_tests -L short
  left_out=(--note "Left out: readers of data, users' modules, sites, killed processes, pipelines, the mock GPU, most of the Python
package, the manual and the oracles. scripts/test.sh --full runs them too, and takes several times as long.")
}

# only REGEX[:CASES] RUNS
only() {
  local chosen=(-R "${1%%:*}") run=(run_tests release) targets slow number
  [[ $1 != *:* ]] || export GOSSAMER_TEST_CASES=${1#*:}
  begin "run 1"
  configure release || return
  [[ -n $(test_names "${chosen[@]}") ]] || refuse "no test matches ${chosen[1]}; ctest --test-dir build/release -N lists them"
  if [[ -n $(test_names "${chosen[@]}" -LE slow) ]]; then
    slow=$(test_names "${chosen[@]}" -L slow | xargs)
    [[ -z $slow ]] || echo "Slow tests run only if no other test matches. Left out: $slow"
    chosen+=(-LE slow) run=(run_quick_tests)
  fi
  mapfile -t targets < <(binaries_of "${chosen[@]}")
  # Scripts need the programs, unless they are unit tests.
  [[ -z $(test_names "${chosen[@]}" -L integration) ]] || targets+=(test_programs)
  ((${#targets[@]} == 0)) || compile release "${targets[@]}" || return
  for ((number = 1; number <= $2; ++number)); do
    ((number == 1)) || begin "run $number"
    "${run[@]}" "${chosen[@]}" || return
  done
}

# The summary names it as the way to repeat a failed suite.
command="scripts/test.sh $tier"
left_out=()
case $tier in
  --all)
    for part in "${parts[@]}"; do
      command="scripts/test.sh --all $part"
      if declare -F "part_$part" >/dev/null; then
        "part_$part"
      else
        suite "$part" release -L slow -R "${slow_tests[$part]}"
      fi
    done
    ;;
  --ci) ci ;;
  --only) command+=" ${2@Q}" && only "$2" "${4:-1}" ;;
  --full) part_quick 'slow|linters|pinned' ;;
  *) short ;;
esac
scripts/test_report.py summary "${left_out[@]}" && exit $status
