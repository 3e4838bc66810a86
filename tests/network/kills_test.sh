#!/usr/bin/env bash
# A fleet whose processes die all the time: 20 clients on four hosts behind slow lines, one of them killed every 5 seconds
# and the server every 45, for SECONDS_OF_KILLS (600). Whoever was killed is started again. Every 30 seconds a host's link is
# cut for 10, and comes back at another rate. Afterwards the model has to reach its accuracy, and all processes end well.
# Each round is recorded once, and each replay of the journal gives the models that the killed server had.
#   tests/network/kills_test.sh [OUT_DIR]
set -euo pipefail
cd "$(dirname "$0")/../.."
if [[ -z ${GOSSAMER_ON_HOST:-} ]]; then
  out=${1:-$(mktemp -d)}
  exec tests/network/hosts.sh --rate "${RATE:-50}" 4 "$0" "$out"
fi
out=$1
gossamer=$(readlink -f "${GOSSAMER:-build/release/gossamer}")
clients=20 seconds=${SECONDS_OF_KILLS:-600}
seed=${SEED:-$RANDOM}
RANDOM=$seed
echo "SEED=$seed, results in $out"
mkdir -p "$out/states"
export OMP_NUM_THREADS=1

keys="--data.clients $clients --cohort.fraction 0.5 --data.digits.samples_per_client 300 --model.name mlp
  --compression.up top_k --run.rounds 1000000 --run.eval_every 10 --server.checkpoint_every 20
  --security.insecure --client.server_timeout_s 120 --server.client_timeout_s 5 -q"
keys=${keys//$'\n'/ }
start_server() {
  "$GOSSAMER_ON_HOST" host0 "exec $gossamer server $keys $* --server.listen tcp://10.77.0.10:5555 --run.out $out/run" \
    >>"$out/server.log" 2>&1 &
  server=$!
}
start_client() { # NUMBER
  "$GOSSAMER_ON_HOST" "host$(($1 % 4))" "exec $gossamer client $keys --server.connect tcp://10.77.0.10:5555 \
    --client.id $1 --client.state_dir $out/states" >>"$out/client$1.log" 2>&1 &
  client[$1]=$!
}

change_links() {
  case $((client_kills % 6)) in
    2)
      link=to-host$((RANDOM % 4))
      ip link set "$link" nomaster # its packets vanish, and nobody is told
      cuts=$((cuts + 1))
      ;;
    4)
      tc qdisc change dev "$link" root tbf rate "$((10 + RANDOM % 90))mbit" burst 128kb latency 50ms
      ip link set "$link" master bridge
      ;;
  esac
}

client=()
start_server
for ((k = 0; k < clients; ++k)); do start_client "$k"; done
server_kills=0 client_kills=0 cuts=0 link=to-host0
begin=$SECONDS
while ((SECONDS - begin < seconds)); do
  sleep 5
  victim=$((RANDOM % clients))
  kill -KILL "${client[victim]}" 2>/dev/null || { echo "client $victim had ended by itself" && exit 1; }
  wait "${client[victim]}" 2>/dev/null || true
  client_kills=$((client_kills + 1))
  start_client "$victim"
  change_links
  if ((SECONDS - begin >= 45 * (server_kills + 1))); then
    kill -KILL "$server" || { echo "the server had ended by itself" && tail -5 "$out/server.log" && exit 1; }
    wait "$server" 2>/dev/null || true
    server_kills=$((server_kills + 1))
    start_server --run.resume
  fi
done

ip link set "$link" master bridge
sleep 30  # the last client that was started takes part by then, and so hears of the end
for ((waited = 0; ; ++waited)); do
  ! tail -n 30 "$out/run/metrics.jsonl" | grep -q '"test_accuracy": *0[.]9' || break
  ((waited < 300)) || { echo "no accuracy of 90% five minutes after the last kill" && exit 1; }
  sleep 1
done
kill -TERM "$server"
wait "$server" || { echo "the server ended with $?" && exit 1; }
for ((k = 0; k < clients; ++k)); do
  wait "${client[k]}" || { echo "client $k ended with $?" && tail -3 "$out/client$k.log" && exit 1; }
done
if grep 'gives another model' "$out/server.log"; then exit 1; fi
python3 - "$out/run" "$client_kills" "$server_kills" "$cuts" <<'PY'
import json
import sys

folder, clients, servers, cuts = sys.argv[1:]
rounds = [json.loads(line) for line in open(f"{folder}/metrics.jsonl")]
assert [r["round"] for r in rounds] == list(range(1, len(rounds) + 1)), "a round is missing or there twice"
updates = sum(r["clients"] for r in rounds)
print(f"{clients} clients and {servers} servers killed, {cuts} links cut; {len(rounds)} rounds with {updates} updates")
PY
