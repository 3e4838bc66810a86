#!/usr/bin/env bash
# Installs what is missing, builds, and runs every test that this machine can run.
# The last line is "N passed, N failed, N skipped" over all suites; the exit code is 0 when nothing failed.
#
#   scripts/test.sh          release tests, linters over new files, sanitizers over what needs no libtorch (for threads:
#                            over what starts some), 3 seconds of fuzzing a target
#   scripts/test.sh --all    also slow tests and checks, sanitizers over the rest, 10 minutes of fuzzing a target, containers
#   scripts/test.sh --chaos  only chaos, at length: 100,000 seeds per sync mode, then 10 minutes of real kills
#   scripts/test.sh --ci     the default, within about 55 minutes: a suite under sanitizers that is not built after 48
#                            is skipped, and named in the summary; ccache takes the next run further
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
exec </dev/null

all=false
chaos=false
last_build_s=
for argument in "$@"; do
  case $argument in
    --all) all=true ;;
    --chaos) chaos=true ;;
    --ci) last_build_s=${GOSSAMER_LAST_BUILD_S:-$((48 * 60))} ;;
    *)
      echo "usage: scripts/test.sh [--all | --chaos | --ci]   (unknown: $argument)" >&2
      exit 2
      ;;
  esac
done

if $all || $chaos; then last_build_s=; fi

jobs=$(nproc)
# Minutes on two quiet cores. Compiling and linting scale with the cores; tests hardly do.
testing_minutes=25 compiling_minutes=65
if $all; then
  echo "test.sh: this takes several hours"
elif $chaos; then
  echo "test.sh: this takes more than ten minutes after the build"
else
  echo "test.sh: with $jobs cores this takes about $((testing_minutes + 2 * compiling_minutes / jobs)) minutes" \
    "the first time, and $testing_minutes once ccache has everything"
fi

dependencies=--tests
if $all || $chaos; then dependencies=--slow; fi
scripts/install_deps.sh $dependencies || exit 1

reports=$PWD/build/reports
mkdir -p "$reports"
rm -f "$reports"/*.xml "$reports"/*.txt
# Files, since some suites run in a process of their own: a line per suite, remarks, and the output of failed tests.
table=$reports/table remarks=$reports/remarks failures=$reports/failures
: >"$table"
: >"$remarks"
: >"$failures"

# More ranks than cores; Open MPI refuses that, and root, unless told that it is meant.
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
if ((EUID == 0)); then
  export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
fi
export UBSAN_OPTIONS=print_stacktrace=1

suite_start=0
built=0

section() {
  printf '\n== %s\n' "$1"
  suite_start=$SECONDS
  built=0
}

# count NAME PASSED FAILED SKIPPED: adds a suite to the totals.
count() {
  printf '%-24s %5d passed %4d failed %4d skipped %5d s building %5d s testing\n' "$1" "$2" "$3" "$4" \
    "$built" $((SECONDS - suite_start - built)) >>"$table"
}

# build PRESET [cmake --build options]: configures and builds one preset. Returns 124 if --ci has no time for it.
build() {
  local preset=$1 limit=()
  shift
  if [[ -n $last_build_s && $preset != release ]]; then
    ((SECONDS < last_build_s)) || return 124
    limit=(timeout $((last_build_s - SECONDS + 1)))
  fi
  cmake --preset "$preset" >"$reports/$preset.configure.log" 2>&1 || {
    cat "$reports/$preset.configure.log"
    return 1
  }
  grep -A2 'CMake Warning' "$reports/$preset.configure.log"
  "${limit[@]}" cmake --build --preset "$preset" -j "$jobs" "$@"
}

# results PRESET JUNIT: a line for each test of a run of ctest: passed, failed or skipped; seconds; its name. A GoogleTest
# binary is one test to ctest, and reports its own (tests/support/main.cpp).
results() {
  local preset=$1 name seconds status own
  sed -n 's/.*<testcase name="\([^"]*\)".* time="\([^"]*\)" status="\([^"]*\)".*/\1 \2 \3/p' "$2" |
    while read -r name seconds status; do
      own=build/$preset/results/$name
      [[ ! -f $own ]] || awk -v binary="$name" '{ print $1, $2, binary ":" $4 }' "$own"
      case $status in
        run) [[ -f $own ]] || echo "passed $seconds $name" ;;
        fail) grep -qs '^failed' "$own" || echo "failed $seconds $name" ;;
        *)
          if grep -F -A 1 " name=\"$name\"" "$2" | grep -q 'Unable to find executable'; then
            echo "failed $seconds $name"
          else
            echo "skipped $seconds $name"
          fi
          ;;
      esac
    done
}

# run_again NAME PRESET: runs those failed tests of a suite once more that start processes or wait for sockets, one at a
# time. They have failed whatever the result: it only tells a race from a fault that always shows.
run_again() {
  local name=$1 preset=$2 failed binaries cases
  local second=$reports/$name.again.xml
  failed=$(ctest --test-dir "build/$preset" -N -L 'mpi|zmq|integration' | sed -n 's/^ *Test *#[0-9]*: //p' |
    awk 'NR == FNR { restless[$1]; next } $1 == "failed" { split($3, at, ":"); if (at[1] in restless) print $3 }' \
      - "$reports/$name.txt")
  [[ -n $failed ]] || return
  printf '\n== %s: once more, alone\n' "$name"
  binaries=$(cut -d: -f1 <<<"$failed" | sort -u | sed 's/[.]/\\./g' | paste -sd '|')
  cases=$(sed -n 's/^[^:]*://p' <<<"$failed" | paste -sd ':')
  rm -f "build/$preset/results/"*
  GOSSAMER_TEST_CASES=$cases GOSSAMER_TEST_JOBS=1 ctest --test-dir "build/$preset" --output-on-failure \
    -R "^($binaries)\$" --output-junit "$second"
  # A file of Python's tests fails, and runs again, as a whole.
  results "$preset" "$second" | sed -n 's/^passed [^ ]* //p' | grep -Fxf <(echo "$failed") |
    sed "s/^/failed, but passed when run again, alone (a race): $name: /" >>"$remarks"
}

# build_suite NAME PRESET TARGET: builds a preset's target; a failure is counted.
build_suite() {
  local name=$1 preset=$2 target=$3 status=0
  section "$name"
  build "$preset" --target "$target" || status=$?
  built=$((SECONDS - suite_start))
  if ((status == 124)); then
    echo "skipped: $name: not built within $last_build_s s; run scripts/test.sh without --ci" | tee -a "$remarks"
    count "$name" 0 0 1
  elif ((status != 0)); then
    echo "failed: $name: the build" | tee -a "$remarks"
    count "$name" 0 1 0
  fi
  return $status
}

# failed_output LOG: the output of the failed tests in a log of ctest.
failed_output() {
  awk '/^ *[0-9]+\/[0-9]+ Test +#/ { show = /\*\*\*/ && !/\*\*\*Skipped/ }
       /^ +Start +[0-9]+: |^[0-9]+% tests passed/ { show = 0 }
       show && NF && !/^(passed|skipped) [0-9]/' "$1"
}

# test_suite NAME PRESET [ctest options]: runs the tests of a build and counts them.
test_suite() {
  local name=$1 preset=$2
  shift 2
  local report=$reports/$name.xml lines=$reports/$name.txt status=0
  rm -f "build/$preset/results/"*
  ctest --test-dir "build/$preset" --output-on-failure --no-tests=error -j "$jobs" --output-junit "$report" "$@" |
    tee "$reports/$name.log" || status=$?
  failed_output "$reports/$name.log" | tail -n 50 | cut -c 1-300 >>"$failures"
  results "$preset" "$report" >"$lines"
  ((status == 0)) || grep -q '^failed' "$lines" || echo "failed 0 ctest:$status" >>"$lines"
  cat "$lines"
  run_again "$name" "$preset"
  count "$name" "$(grep -c '^passed' "$lines")" "$(grep -c '^failed' "$lines")" "$(grep -c '^skipped' "$lines")"
}

# suite NAME PRESET TARGET [ctest options]: both.
suite() {
  build_suite "$1" "$2" "$3" && test_suite "$1" "$2" "${@:4}"
}

# script NAME COMMAND...: one test that is a script; 77 means that this machine cannot run it.
script() {
  local name=$1 status=0
  shift
  section "$name"
  "$@" || status=$?
  case $status in
    0) count "$name" 1 0 0 ;;
    77) count "$name" 0 0 1 ;;
    *)
      echo "failed: $name: ended with $status" | tee -a "$remarks"
      count "$name" 0 1 0
      ;;
  esac
}

fuzz() {
  local log=$reports/fuzz.log status bad
  build_suite fuzz fuzz fuzzers || return
  scripts/fuzz.sh "$1" | tee "$log"
  status=${PIPESTATUS[0]}
  bad=$(grep -c ': FAILED;' "$log")
  grep -B 50 ': FAILED;' "$log" | tail -n 50 | cut -c 1-300 >>"$failures"
  ((status == 0 || bad > 0)) || bad=1
  count fuzz "$(grep -c ', no failure$' "$log")" "$bad" 0
}

# clockless_checks [options of lint.sh]: work that may stand still for minutes without harm.
clockless_checks() {
  script lint scripts/lint.sh "$@"
  suite asan-clockless asan all -L clockless -LE 'slow|statistics'
  return 0 # both have counted their failures
}

# in_idle_time COMMAND...: in the background, with the time that tests leave while they wait for sockets and processes.
in_idle_time() {
  (
    chrt --idle --pid 0 "$BASHPID"
    "$@"
  ) &
}

if $chaos; then
  GOSSAMER_CHAOS_SEEDS=100000 suite chaos release all -R '^(server|summed|restarts)_tests$'
  script kills tests/network/kills_test.sh
else
  if $all; then
    suite release release all
    clockless_checks --all
  else
    build_suite release release all
    release_status=$?
    in_idle_time clockless_checks >"$reports/clockless.log" 2>&1
    clockless=$!
    ((release_status != 0)) || test_suite release release -LE slow
    wait "$clockless" || count clockless-checks 0 1 0
    cat "$reports/clockless.log"
  fi
  # The errors of builds in idle time show when their suites build.
  in_idle_time build tsan --target thread_tests >/dev/null 2>&1
  # Open MPI itself leaks by design and is not instrumented: its tests run in the release build only. So do those that
  # start a compiler or a script, and no code of the build.
  suite asan asan all -LE 'slow|mpi|statistics|clockless' -E '^(order\.|get_data_)'
  wait
  if build_suite tsan tsan thread_tests; then
    in_idle_time build fuzz --target fuzzers >/dev/null 2>&1
    test_suite tsan tsan -L threads
    wait
  fi
  if $all; then
    fuzz 600
    suite asan-torch asan-torch all -LE 'slow|mpi'
    suite tsan-torch tsan-torch all -LE 'slow|mpi'
    script package tests/scripts/package_test.sh
    script package-debian-13 tests/scripts/package_test.sh trixie
    script arm64 tests/scripts/arm64_test.sh
    script docker docker/test.sh
    script fresh-machine tests/scripts/fresh_machine_test.sh
  else
    fuzz 3
  fi
fi

printf '\n== The slowest tests\n'
# The times of clockless tests include their wait for a processor.
(cd "$reports" && grep -H --exclude='*-clockless.txt' . -- *.txt) | sed 's/\.txt:/ /' | sort -k3,3gr | head -n 20 |
  awk '{ printf "%7.1f s  %s: %s\n", $3, $1, $4 }'

if [[ -s $failures ]]; then
  printf '\n== The end of the output of failed tests\n'
  cat "$failures"
fi

printf '\n== Summary\n'
cat "$table"
(cd "$reports" && grep -H '^failed' -- *.txt) | sed 's/\(.*\)\.txt:failed [^ ]*/failed: \1:/'
cat "$remarks"
awk '{ passed += $2; failed += $4; skipped += $6 }
     END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit (failed > 0 || NR == 0) }' "$table"
