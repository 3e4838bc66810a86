#!/usr/bin/env bash
# Compiles the program for arm64 on this machine and runs it in an emulator: a server trains with one client on loopback,
# to the model of a simulation, and then with a client for arm64 below this machine's own server. Ends with 77 (skipped)
# without micromamba or the emulator.
#
#   tests/scripts/arm64_test.sh
set -euo pipefail
cd "$(dirname "$0")/../.."

for tool in micromamba qemu-aarch64-static; do
  command -v "$tool" >/dev/null || {
    echo "arm64_test.sh: skipped: $tool is not installed"
    exit 77
  }
done
scripts/arm64_sysroot.sh
cmake --preset arm64
cmake --build --preset arm64

work=$(mktemp -d)
cleanup() {
  jobs -p | xargs -r kill 2>/dev/null || true
  wait
  rm -rf "$work"
}
trap cleanup EXIT

cmake --install build/arm64 --prefix "$work/installed" --strip >/dev/null
emulated=(qemu-aarch64-static -L build/arm64_sysroot "$work/installed/bin/gossamer")
words=(--data.clients 1 --cohort.fraction 1 --model.name logistic --run.rounds 2)
port=$((20000 + RANDOM % 10000))

# fleet NAME COMMAND...: this server and one client for arm64.
fleet() {
  local name=$1
  shift
  ((++port))
  timeout 600 "${emulated[@]}" client "${words[@]}" --server.connect "tcp://127.0.0.1:$port" \
    --client.server_timeout_s 300 >"$work/$name.log" 2>&1 &
  timeout 600 "$@" server "${words[@]}" --server.listen "tcp://127.0.0.1:$port" --server.client_timeout_s 300 \
    --run.out "$work/$name" || {
    cat "$work/$name.log" >&2
    exit 1
  }
  wait $!
}
value() { sed -n "s/.*\"$2\": *\"\{0,1\}\([^\",]*\).*/\1/p" "$work/$1/summary.json" | head -n 1; }

"${emulated[@]}" --version
timeout 600 "${emulated[@]}" simulate "${words[@]}" --run.out "$work/simulated"
fleet arm64 "${emulated[@]}"
[[ -n $(value arm64 model_sha256) && $(value arm64 model_sha256) == "$(value simulated model_sha256)" ]] || {
  echo "arm64_test.sh: the fleet and the simulation end with different models" >&2
  exit 1
}
if [[ -x build/release/gossamer ]]; then
  fleet mixed build/release/gossamer
  [[ $(value mixed rounds) == 2 ]]
fi
echo "arm64_test.sh: accuracy $(value arm64 final_test_accuracy), the simulation's model"
