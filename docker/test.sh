#!/usr/bin/env bash
# Builds the image and trains federations of containers:
#
# - a server that counts its 12 clients: results in the mounted folder, and the model of a simulation of the same configuration
# - the same below two aggregators, and with secure aggregation
# - a client and a server that are killed in the middle of a run, a server that is restarted, and a fleet that is stopped
# - a table of gossamer init, with plain compose and with scripts/fleet.sh; the status page
# - emulated devices, with settings on the command line of scripts/fleet.sh
# - the executable of examples/own_module
#
# Ends with 77 (skipped) where there is no Docker engine.
set -euo pipefail
cd "$(dirname "$0")"

skip() {
  echo "docker/test.sh: skipped: $*"
  exit 77
}
fail() {
  echo "docker/test.sh: $*" >&2
  exit 1
}

docker info >/dev/null 2>&1 || skip "no Docker engine answers"
if docker compose version >/dev/null 2>&1; then
  compose=(docker compose)
elif command -v docker-compose >/dev/null; then
  compose=(docker-compose)
else
  skip "neither 'docker compose' nor docker-compose is installed"
fi

export COMPOSE_PROJECT_NAME=gossamer-test-$$ COMPOSE_FILE=compose.yml
RESULTS=$(mktemp -d)
export RESULTS CLIENTS=10
# Nothing may be up yet, and a failure here must not hide the result of the test.
cleanup() {
  COMPOSE_FILE=compose.yml:compose.tree.yml:compose.second.yml \
    "${compose[@]}" down --volumes --remove-orphans >/dev/null 2>&1 || true
  rm -rf "$RESULTS"
}
trap cleanup EXIT

# value FILE KEY: what the summary says.
value() { sed -n "s/.*\"$2\": *\"\{0,1\}\([^\",}]*\).*/\1/p" "$1" | head -n 1; }

# expect_end CONTAINERS: so many, and each has ended with 0.
expect_end() {
  local containers container state
  containers=$("${compose[@]}" ps -a -q)
  (($(wc -l <<<"$containers") == $1)) || fail "expected $1 containers, got: $containers"
  for container in $containers; do
    state=$(docker inspect -f '{{.Name}} ended with {{.State.ExitCode}}' "$container")
    [[ $state == *" 0" ]] || fail "$state: $(docker logs --tail 3 "$container" 2>&1)"
  done
}

# expect_simulations_model RUN [FLAG...]: a simulation with these flags has the run's model and bytes.
expect_simulations_model() {
  local run=$RESULTS/runs/$1 key ours simulated
  shift
  [[ -s $run/summary.json && -s $run/model.pt && -s $run/curve.svg ]] ||
    fail "no results in the mounted folder: $(ls -R "$RESULTS")"
  docker run --rm -v "$PWD/federation.ini:/federation.ini:ro" -v "$RESULTS:/results" gossamer \
    simulate /federation.ini --data.clients="$CLIENTS" --run.out=/results/simulated --run.overwrite "$@"
  for key in model_sha256 rounds bytes_up bytes_down; do
    ours=$(value "$run/summary.json" "$key")
    simulated=$(value "$RESULTS/simulated/summary.json" "$key")
    [[ -n $ours && $ours == "$simulated" ]] || fail "$key is $ours in containers and $simulated in simulation"
  done
}

# Without a registry of images, out of this machine's files.
if ! docker image inspect mambaorg/micromamba >/dev/null 2>&1 && command -v micromamba >/dev/null; then
  tar --create --dereference --transform='s|^micromamba|bin/&|' -C / etc/ssl/certs/ca-certificates.crt \
    -C "$(dirname "$(command -v micromamba)")" micromamba | docker import - mambaorg/micromamba >/dev/null
fi
docker build --network=host -t gossamer -f Dockerfile ..

CLIENTS=12
CLIENTS='' timeout 900 "${compose[@]}" up --scale client=12 || fail "the federation did not end by itself"
expect_end $((CLIENTS + 1))
expect_simulations_model federation
echo "docker/test.sh: $CLIENTS clients, the simulation's model"
"${compose[@]}" down

CLIENTS=10
COMPOSE_FILE=compose.yml:compose.tree.yml timeout 900 "${compose[@]}" up --scale client=11 ||
  fail "the tree, with a container to spare, did not end by itself"
COMPOSE_FILE=compose.yml:compose.tree.yml expect_end $((CLIENTS + 4))
expect_simulations_model federation-2 --topology.name=tree
echo "docker/test.sh: two aggregators, the simulation's model"
COMPOSE_FILE=compose.yml:compose.tree.yml "${compose[@]}" down

export CLIENTS=6 CONFIG=$RESULTS/secure.ini
secure=(--run.rounds=5 --privacy.secure_aggregation)
printf '[run]\nname = secure\nrounds = 5\n[privacy]\nsecure_aggregation = bonawitz\n' >"$CONFIG"
COMPOSE_FILE=compose.yml:compose.tree.yml timeout 900 "${compose[@]}" up || fail "the secure tree did not end by itself"
COMPOSE_FILE=compose.yml:compose.tree.yml expect_end $((CLIENTS + 3))
expect_simulations_model secure --topology.name=tree "${secure[@]}" bonawitz
COMPOSE_FILE=compose.yml:compose.tree.yml "${compose[@]}" down

COMPOSE_FILE=compose.yml:compose.second.yml
"${compose[@]}" up -d
timeout 900 docker wait "$("${compose[@]}" ps -a -q server)" >/dev/null || fail "the run with two servers did not end"
"${compose[@]}" stop
expect_end $((CLIENTS + 2))
expect_simulations_model secure-2 "${secure[@]}" two_servers
echo "docker/test.sh: secure sums in a tree and with two servers, the simulation's models"
"${compose[@]}" down
COMPOSE_FILE=compose.yml

# A run that only a signal ends.
export CLIENTS=3 CONFIG=$RESULTS/endless.ini
printf '[run]\nname = endless\nrounds = 1000000\n[cohort]\nfraction = 1\n[server]\ncheckpoint_every = 5\n' >"$CONFIG"
metrics=$RESULTS/runs/endless/metrics.jsonl
rounds() { tail -n 1 "$metrics" 2>/dev/null | sed 's/.*"round": *\([0-9]*\).*/\1/'; }
# wait_for WHAT COMMAND...: until the command succeeds.
wait_for() {
  local what=$1 end=$((SECONDS + 120))
  shift
  until "$@"; do
    ((SECONDS < end)) || fail "$what did not come: $("${compose[@]}" logs --tail 5)"
    sleep 0.2
  done
}
has_reached() { [[ $(rounds) -ge $1 ]]; }
# Rounds without one client, and then with all.
is_back() { grep -q "\"clients\":$((CLIENTS - 1))," "$metrics" && tail -n 1 "$metrics" | grep -q "\"clients\":$CLIENTS,"; }
# goes_on WHEN: ten further rounds.
goes_on() { wait_for "round $(($(rounds) + 10)) $1" has_reached $(($(rounds) + 10)); }
# container SERVICE: its first one.
container() {
  docker ps -q --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" \
    --filter "label=com.docker.compose.service=$1" | tail -n 1
}

"${compose[@]}" up -d
goes_on "at first"
for service in server client; do
  rights=$(docker exec "$(container $service)" sh -c 'cat "/proc/$(pidof gossamer)/status"' |
    sed -n 's/^\(Uid\|CapBnd\|NoNewPrivs\):\t\([^\t]*\).*/\2/p' | paste -sd ' ')
  [[ $rights =~ ^[1-9][0-9]*\ 0+\ 1$ ]] || fail "the $service's program has rights: $rights"
  docker exec "$(container $service)" /opt/gossamer/docker/health.sh || fail "the $service is not healthy"
done
! docker exec --user 1000 "$(container client)" cat /keys/secret/server.key >/dev/null 2>&1 ||
  fail "a client can read the server's key"

# page_code ADDRESS PORT HOST: the status code for a request under that name, or nothing.
page_code() {
  exec 3<>"/dev/tcp/$1/$2"
  printf 'GET / HTTP/1.1\r\nHost: %s\r\n\r\n' "$3" >&3
  head -n 1 <&3 | cut -d ' ' -f 2
}
page=$(docker port "$(container server)" 8080)
[[ ${page%:*} == 127.0.0.1 ]] || fail "the status page is published at $page"
[[ $(page_code 127.0.0.1 "${page#*:}" localhost) == 200 ]] || fail "the host cannot read the status page"
[[ $(page_code 127.0.0.1 "${page#*:}" a.test) == 403 ]] || fail "the status page answers under any name"
[[ $(docker exec "$(container client)" bash -c "$(declare -f page_code); echo asked; page_code server 8080 localhost" \
  2>/dev/null) == asked ]] || fail "a client can read the status page"

docker exec "$(container client)" sh -c 'kill -KILL "$(pidof gossamer)"'
wait_for "the killed client" is_back
docker exec "$(container server)" sh -c 'kill -KILL "$(pidof gossamer)"'
goes_on "after the server was killed"
docker restart --time 60 "$(container server)" >/dev/null
goes_on "after the server was restarted"
"${compose[@]}" stop
expect_end $((CLIENTS + 1))
[[ $(value "$RESULTS/runs/endless/summary.json" stopped_by) == signal ]] || fail "a stopped run has no summary"
"${compose[@]}" up -d
goes_on "after the fleet was stopped"
"${compose[@]}" stop
expect_end $((CLIENTS + 1))
(($(grep -c '"round": *1,' "$metrics") == 1 && $(find "$RESULTS/runs" -name 'endless*' | wc -l) == 1)) ||
  fail "the server has begun its run again"
echo "docker/test.sh: the run went on three times, up to round $(rounds)"
"${compose[@]}" down

study="$RESULTS/my \$tudy"
mkdir -m 777 "$study"
awk 'BEGIN { print "b,a,label"; for (i = 0; i < 400; i++) print i % 17 * 9 "," i % 23 * 7 "," (i % 17 > i % 23) }' \
  >"$study/my rows.csv"
in_study() { docker run --rm -v "$study:/results" gossamer "$@" -q; }
in_study init "my rows.csv" --run.name study --compression.up one_bit --compression.min_size 1 --network.emulated_latency_ms 50
in_study simulate study.ini
expect_studys_model() {
  [[ $(value "$RESULTS/runs/$1/summary.json" model_sha256) == "$(value "$study/runs/study/summary.json" model_sha256)" ]] ||
    fail "$1 has another model than the simulation"
}
export CLIENTS=4 CONFIG=$study/study.ini
metrics=$RESULTS/runs/study/metrics.jsonl
DATA=$study "${compose[@]}" up -d
goes_on "on a table"
victim=$(container client)
docker kill "$victim" >/dev/null
docker start "$victim" >/dev/null
timeout 900 docker wait "$("${compose[@]}" ps -a -q server)" >/dev/null || fail "the run on a table did not end"
grep -q '"reason": "lost' "$RESULTS/runs/study/summary.json" || fail "the server has not noticed the killed container"
expect_studys_model study
"${compose[@]}" down

printf '[topology]\nname = ring\n' >>"$CONFIG"
in_study simulate study.ini --run.out runs/study --run.overwrite
DATA=$RESULTS/no_data timeout 900 ../scripts/fleet.sh 4
expect_studys_model study-2
echo "docker/test.sh: a table of gossamer init, the simulation's model, after a container was killed and on a ring"

printf '[run]\nrounds = 8\n[data]\nclients = 4\n[cohort]\nfraction = 1\n[devices]\ndropout = 0.2\n' >"$study/unlike.ini"
printf '3000\n9000,2,20\n' >"$study/devices.csv"
unlike=(--model.name=logistic --devices.emulated=true --devices.trace=devices.csv --run.overwrite=true)
in_study simulate unlike.ini "${unlike[@]}" --run.out runs/study
CONFIG=$study/unlike.ini DATA=$RESULTS/no_data timeout 900 ../scripts/fleet.sh 4 "${unlike[@]}" --run.out=runs/unlike
expect_studys_model unlike
echo "docker/test.sh: emulated devices that drop out, the simulation's model"

example=$(realpath ../examples/own_module)
GOSSAMER_PROJECT=$example CONFIG=$example/stripes.ini DATA=$RESULTS/no_data timeout 1800 ../scripts/fleet.sh 4
docker run --rm -v "$example:/example:ro" -v "$study:/results" "$COMPOSE_PROJECT_NAME-project" \
  simulate /example/stripes.ini --run.out runs/study --run.overwrite
docker rmi "$COMPOSE_PROJECT_NAME-project" >/dev/null
expect_studys_model stripes
echo "docker/test.sh: a module in C++, the simulation's model"
