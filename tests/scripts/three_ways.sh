#!/usr/bin/env bash
# A small federation as a simulation, as MPI ranks, and as a server with two clients over loopback: each must end with the
# same model. Runs wherever the program does, without the checkout.
#
#   [MODEL=logistic] three_ways.sh PROGRAM [gossamer's words: a configuration, flags]
set -euo pipefail
program=$1
shift
words=("$@" --data.clients 2 --cohort.fraction 1 --run.rounds 2 --model.name "${MODEL:-logistic}")

work=$(mktemp -d)
cleanup() {
  # shellcheck disable=SC2046  # one word per process
  kill $(jobs -p) 2>/dev/null || true
  rm -rf "$work"
}
trap cleanup EXIT
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

step() {
  "$@" >"$work/log" 2>&1 || {
    cat "$work/log" >&2
    echo "three_ways.sh: $* ended with an error" >&2
    exit 1
  }
}

step "$program" simulate "${words[@]}" --run.out "$work/simulation"
step mpirun --oversubscribe -n 2 "$program" train "${words[@]}" --run.out "$work/ranks"

port=$((20000 + RANDOM % 10000))
while (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do ((++port)); done
address=tcp://127.0.0.1:$port
for _ in 1 2; do
  "$program" client "${words[@]}" --server.connect "$address" >"$work/client.log" 2>&1 &
done
step timeout 120 "$program" server "${words[@]}" --server.listen "$address" --run.out "$work/processes"
wait

model() { sed -n 's/.*"model_sha256": *"\([^"]*\)".*/\1/p' "$work/$1/summary.json"; }
for way in ranks processes; do
  [[ -n $(model "$way") && $(model "$way") == "$(model simulation)" ]] || {
    echo "three_ways.sh: $way and simulation end with different models" >&2
    exit 1
  }
done
echo "three_ways.sh: three ways, one model"
