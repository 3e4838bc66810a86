#!/usr/bin/env bash
# From a fresh clone to a trained federation and its curve: installs what is missing, builds the program,
# trains the default federation into runs/quickstart and draws its accuracy.
# What is already there is not done again; `rm -r runs/quickstart` to train once more.
#
#   scripts/quickstart.sh [--torch PYTHON]     with the libtorch of that Python's PyTorch, as a GPU needs
set -euo pipefail
options=()
if [[ $# == 2 && $1 == --torch ]]; then
  torch=$("$2" -c 'import importlib.util as u; print(u.find_spec("torch").submodule_search_locations[0])' 2>/dev/null) || {
    echo "quickstart.sh: --torch $2: expected a Python that has PyTorch, as after: python3 -m pip install torch" >&2
    exit 2
  }
  options=("-DGOSSAMER_TORCH_PACKAGE=$torch")
  export Torch_DIR=$torch/share/cmake/Torch  # so that no other libtorch is installed
elif (($#)); then
  echo "usage: scripts/quickstart.sh [--torch PYTHON]" >&2
  exit 2
fi
cd "$(dirname "$0")/.."
source experiments/resume.sh

run=runs/quickstart
program=build/release/gossamer
library=build/release/libgossamer_cli.so

scripts/install_deps.sh

mkdir -p build/logs
log=build/logs/quickstart.log
scripts/configure.sh "${options[@]}" >"$log" 2>&1 || {
  cat "$log" >&2
  exit 1
}
grep -A2 'reference BLAS' "$log" >&2 || true
NINJA_STATUS='building the program: %p done after %es: ' cmake --build --preset release -j "$(nproc)" --target gossamer

# A run is stale if the program was built after it.
if is_done "$run" && [[ ! $library -nt $run/summary.json ]]; then
  echo "Already trained: $run"
else
  "$program" simulate --run.name quickstart --run.out "$run" --run.overwrite true
fi

csv=$run/accuracy.csv
"$program" plot "$run" --x round --y test_accuracy --out "$csv" >/dev/null
columns=${COLUMNS:-$( (tput cols || echo 80) 2>/dev/null)}
((columns >= 40 && columns <= 120)) || columns=80
gnuplot <<GNUPLOT
set terminal dumb size $columns, 20
set datafile separator ","
set key off
set xlabel "round"
set title "test accuracy"
plot [1:] [0:1] "$csv" using 2:3 every ::1 with points
GNUPLOT
echo "Results: $run (summary.json, metrics.jsonl, model.pt); curve: $run/curve.svg"
