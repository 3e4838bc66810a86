#!/usr/bin/env bash
# From a fresh clone to a trained federation and its curve: installs what is missing, builds the program,
# trains the default federation into runs/quickstart and draws its accuracy.
# What is already there is not done again; `rm -r runs/quickstart` to train once more.
#
#   scripts/quickstart.sh [--conda] [--mpi MPICC] [--torch PYTHON]
#
#   --conda          with conda-forge's packages, which it takes by itself if Debian's cannot be installed
#   --mpi MPICC      with the Open MPI of that mpicc, such as a cluster's own
#   --torch PYTHON   with the libtorch of that Python's PyTorch, as a GPU needs
#
# These choices hold until `build` is removed.
set -euo pipefail
refuse() {
  echo "$1" >&2
  exit 2
}
options=() source=() own=() gpu_python=
while (($#)); do
  if [[ $1 == --conda ]]; then
    source=(--conda)
  elif [[ $1 == --mpi && $# -ge 2 ]]; then
    shift
    [[ $("$1" --showme:version 2>&1) == *"Open MPI"* ]] ||
      refuse "quickstart.sh: --mpi $1: expected the mpicc of an Open MPI, as after: module load openmpi"
    mpicc=$(realpath --no-symlinks "$(command -v "$1")")
    options+=(-U 'MPI*' "-DMPI_C_COMPILER=$mpicc" "-DMPIEXEC_EXECUTABLE=${mpicc%mpicc*}mpiexec${mpicc##*mpicc}"
      -DGOSSAMER_WITH_MPI=ON)
    own+=(openmpi)
  elif [[ $1 == --torch && $# -ge 2 ]]; then
    shift
    torch=$("$1" -c 'import importlib.util as u; print(u.find_spec("torch").submodule_search_locations[0])' 2>/dev/null) ||
      refuse "quickstart.sh: --torch $1: expected a Python that has PyTorch, as after: python3 -m pip install torch"
    options+=("-DGOSSAMER_TORCH_PACKAGE=$torch")
    # A cluster's login node has no GPU.
    [[ ! -e $torch/lib/libtorch_cuda.so ]] || gpu_python=$(realpath --no-symlinks "$(command -v "$1")")
    export Torch_DIR=$torch/share/cmake/Torch  # so that no other libtorch is installed
    own+=(libtorch pytorch)
  else
    refuse "usage: scripts/quickstart.sh [--conda] [--mpi MPICC] [--torch PYTHON]"
  fi
  shift
done
cd "$(dirname "$0")/.."
source scripts/conda.sh
source scripts/nvcc.sh
source experiments/resume.sh

run=runs/quickstart
program=build/release/gossamer
library=build/release/libgossamer_cli.so

((${#own[@]} == 0)) || leave_to_user "${own[@]}"
scripts/install_deps.sh "${source[@]}"
enter_environment "$conda_prefix"

if [[ -n $gpu_python ]]; then
  provide_nvcc "$gpu_python" || true
  options+=(-DGOSSAMER_CUDA=AUTO)
fi

mkdir -p build/logs
log=build/logs/quickstart.log
scripts/configure.sh "${options[@]}" >"$log" 2>&1 || {
  cat "$log" >&2
  exit 1
}
grep -A2 'reference BLAS' "$log" >&2 || true
NINJA_STATUS='building the program: %p done after %es: ' cmake --build --preset release -j "$(scripts/jobs.sh)" --target gossamer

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
[[ ! -x $conda_prefix/bin/mpirun ]] || echo "Before you use mpirun: export PATH=$conda_prefix/bin:\$PATH"
