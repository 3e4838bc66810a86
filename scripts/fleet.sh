#!/usr/bin/env bash
# Trains one model with a server and many client containers on this machine, and follows the run.
set -euo pipefail

usage() {
  cat <<'USAGE'
usage: scripts/fleet.sh [N]          a server and N clients (100 unless given); Ctrl-C ends them
       scripts/fleet.sh N --section.key=VALUE...
                                     with these settings in place of the configuration's
       scripts/fleet.sh --clients    the clients of the fleet that runs: state, round, bytes, last message
       scripts/fleet.sh --help

The environment chooses the rest:
  CONFIG     configuration (docker/mnist.ini: the CNN on non-IID MNIST, to 95%); the clients divide the data
             that it names. Relative paths begin in the current folder, or else in that of CONFIG.
             With docker/edge.ini the clients are unlike devices: slow, away at times, and dropping out
  DATA       folder with the data sets (GOSSAMER_DATA, or data/ here; MNIST is downloaded if it is missing)
  RESULTS    where the run's folder goes (docker/results)
  RATE       what each client may send, such as 10mbit
  GOSSAMER_PROJECT
             folder of a CMake project whose executable takes the CLI's place (docs/libtorch.md)
docs/fleet.md has further variables.
USAGE
}
fail() {
  echo "fleet.sh: $*" >&2
  exit 1
}

root=$(cd "$(dirname "$0")/.." && pwd)
action=run
clients=100
case ${1:-} in
  --help | -h)
    usage
    exit 0
    ;;
  --clients) action=table ;;
  '') ;;
  *) clients=$1 ;;
esac
flags=("${@:2}")
if [[ ! $clients =~ ^[1-9][0-9]{0,4}$ ]] || { (($# > 1)) && printf '%s\n' "${flags[@]}" | grep -qvE '^--[a-z_0-9.]+='; }; then
  echo "fleet.sh: $*: expected the number of clients, from 1 to 99999, and then --section.key=VALUE; or --help" >&2
  exit 2
fi

if ((BASH_VERSINFO[0] < 5)) || ! sed -z '' </dev/null 2>/dev/null; then
  fail "needs bash 5 and GNU's sed and coreutils; on macOS use: docker compose -f docker/compose.yml up --scale client=$clients"
fi

# Client containers are started so many at a time: an engine that is asked for a hundred at once answers too late for
# docker-compose.
readonly step=10
# For a client of MNIST and the CNN, and for the server.
readonly client_mb=150 server_mb=1000

export COMPOSE_PROJECT_NAME=${COMPOSE_PROJECT_NAME:-gossamer-fleet}
export COMPOSE_FILE=${COMPOSE_FILE:-$root/docker/compose.yml}
export COMPOSE_HTTP_TIMEOUT=${COMPOSE_HTTP_TIMEOUT:-600}

docker info >/dev/null 2>&1 || fail "no Docker engine answers: start one, or set DOCKER_HOST"
if docker compose version >/dev/null 2>&1; then
  compose=(docker compose)
elif command -v docker-compose >/dev/null; then
  compose=(docker-compose)
else
  fail "neither 'docker compose' nor docker-compose is installed"
fi

# containers [FILTER...]: ids of the fleet's containers.
containers() { docker ps --all --quiet --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" "$@"; }
server_container() { containers --filter label=com.docker.compose.service=server; }

# Out of the server's status. A client's last message stays as JSON escapes it.
table() {
  local server status client state round speed updates bytes word
  server=$(server_container)
  [[ -n $server ]] || fail "no fleet runs here (project $COMPOSE_PROJECT_NAME)"
  status=$(docker exec "$server" /opt/gossamer/docker/status.sh 2>/dev/null) || fail "the server does not answer yet"
  printf '%6s  %-9s  %5s  %9s  %7s  %12s  %s\n' client state round samples/s updates bytes 'last message'
  while read -r client state round speed updates bytes word; do
    printf '%6s  %-9s  %5s  %9s  %7s  %12s  %s\n' "$client" "$state" "$round" "$speed" "$updates" "$bytes" "$word"
  done < <(
    grep -oE '\{"client":[0-9]+,"here":[a-z]+,"state":"[a-z]+",("[a-z_]+":[0-9]+,)+"last_word":"([^"\\]|\\.)*"\}' <<<"$status" |
      sed -E 's/.*"client":([0-9]+),"here":[a-z]+,"state":"([a-z]+)","updates":([0-9]+),.*"samples_per_s":([0-9]+),"last_round":([0-9]+),"bytes_up":([0-9]+),"last_word":"(.*)"\}/\1 \2 \5 \4 \3 \6 \7/'
  )
}

if [[ $action == table ]]; then
  table
  exit 0
fi

[[ -z $(containers) ]] || fail "a fleet runs already (project $COMPOSE_PROJECT_NAME); end it, or set COMPOSE_PROJECT_NAME"

needed=$((clients * client_mb + server_mb))
# The engine may run on another machine, or in a virtual one.
free=$({
  docker info --format '{{.MemTotal}}' | awk '{ print int($1 / 1e6) }'
  [[ -n ${DOCKER_HOST:-} ]] || awk '/^MemAvailable:/ { print int($2 / 1000) }' /proc/meminfo 2>/dev/null || true
} | sort -n | head -n 1)
((${free:-needed} >= needed)) || fail "$clients clients need about $needed MB of memory, and $free MB are free; start fewer"

# Linux has one table of neighbours for all containers, with two entries per pair that talks.
readonly more_neighbours="sudo sysctl net.ipv4.neigh.default.gc_thresh3=$((clients * (clients + 2) + 1024))"
neighbours=$(cat /proc/sys/net/ipv4/neigh/default/gc_thresh3 2>/dev/null || true)
[[ -z $neighbours || -n ${DOCKER_HOST:-} ]] || ((neighbours > 2 * clients)) ||
  fail "$clients clients do not fit into Linux's table of neighbours; enlarge it with: $more_neighbours"
table_overflows() { awk 'NR > 1 { print $13 }' /proc/net/stat/arp_cache 2>/dev/null || true; }
overflows=$(table_overflows)

project=${GOSSAMER_PROJECT:-}
[[ -z $project || -f $project/CMakeLists.txt ]] || fail "GOSSAMER_PROJECT = $project: has no CMakeLists.txt"
[[ -z $project || -n ${CONFIG:-} ]] || fail "GOSSAMER_PROJECT needs CONFIG, since the default trains a built-in model"

export CLIENTS=$clients
export CONFIG=${CONFIG:-$root/docker/mnist.ini} DATA=${DATA:-${GOSSAMER_DATA:-$root/data}} RESULTS=${RESULTS:-$root/docker/results}
[[ -f $CONFIG ]] || fail "CONFIG = $CONFIG: no such file"
if [[ ($CONFIG -ef $root/docker/mnist.ini || $CONFIG -ef $root/docker/edge.ini) && ! -e $DATA/mnist ]]; then
  "$root/scripts/get_data.sh" mnist "$DATA/mnist"
fi
mkdir -p "$RESULTS" "$DATA"
CONFIG=$(realpath "$CONFIG") DATA=$(realpath "$DATA") RESULTS=$(realpath "$RESULTS")
[[ $CONFIG$DATA$RESULTS != *:* ]] || fail "the path of CONFIG, DATA or RESULTS has a colon, which Docker cannot mount"

# The image has a checksum of its sources, so that it is built again after an update of the project.
sources=$(
  cd "$root"
  find . \( -name '.?*' -o -path ./build -o -path ./data -o -path ./runs -o -path ./tests -o -path ./docker/results \
    -o -path './examples/own_*' \) -prune -o -type f \( -name '*.cpp' -o -name '*.h' -o -name '*.cu' -o -name '*.cmake' \
    -o -name 'CMake*' -o -name Dockerfile -o -path './docker/*.sh' \) -exec cksum {} + | LC_ALL=C sort | cksum
)
# update_image NAME [FLAG...]
update_image() {
  [[ $(docker image inspect --format '{{index .Config.Labels "sources"}}' "$1" 2>/dev/null) != "$sources" ]] || return 0
  echo "building the image; this takes some minutes"
  docker build --network=host --tag "$@" --label "sources=$sources" --file "$root/docker/Dockerfile" "$root"
}
update_image gossamer
if [[ -n $project ]]; then
  update_image gossamer-build --target build
  export GOSSAMER_IMAGE=$COMPOSE_PROJECT_NAME-project
  docker build --network=host --tag "$GOSSAMER_IMAGE" --build-arg "PACKAGES=${GOSSAMER_PACKAGES:-}" \
    --file "$root/docker/Dockerfile.project" "$project"
fi

# on_host PATH: the absolute path of a file that the configuration names, unless it means the containers' /data.
on_host() {
  local path=$1
  [[ $path/ != /data/* || ! -e $DATA${path#/data} ]] || return 1
  [[ -e $path || $path == /* ]] || path=$(dirname "$CONFIG")/$path
  [[ -e $path ]] || return 1
  # A link keeps its name, whose ending tells the format.
  if [[ -d $path ]]; then realpath -- "$path"; else echo "$(realpath -- "$(dirname -- "$path")")/${path##*/}"; fi
}

# A text for a compose file, in which $ begins a variable.
quoted() { printf '"%s"' "$(printf %s "$1" | sed -z 's/[\\"]/\\&/g; s/\$/$$/g; s/\n/\\n/g')"; }

# mounts INPUTS: a compose file that gives the containers these files below /host, read-only.
mounts() {
  local setting path found service settings=
  local -A paths=()
  # A path among the flags is one of the inputs.
  for setting in "${flags[@]#--}"; do
    [[ $'\n'$1 == *$'\n'"${setting%%=*}="* ]] || settings+=$setting$'\n'
  done
  while IFS='=' read -r setting path; do
    [[ -n $setting ]] || continue
    if ! found=$(on_host "$path"); then
      if [[ $path != /* && -e $DATA/$path ]]; then
        settings+=$setting=/data/$path$'\n'
      elif [[ $path != /* && ! -e $RESULTS/$path ]]; then
        echo "fleet.sh: $setting = $path: not in the current folder, beside CONFIG or in DATA" >&2
      fi
      continue
    fi
    settings+=$setting=/host$found$'\n'
    paths[$found]=1
    # The two files of a run's model complete each other.
    for path in "${found%.pt}.safetensors" "${found%.safetensors}.pt"; do [[ ! -f $path ]] || paths[$path]=1; done
  done <<<"$1"
  echo services:
  for service in $("${compose[@]}" config --services | grep -xE 'server|aggregator|client'); do
    printf '  %s:\n    environment: {INPUTS: %s}\n    volumes: [' "$service" "$(quoted "$settings")"
    for path in "${!paths[@]}"; do
      printf '{type: bind, read_only: true, source: %s, target: %s}, ' "$(quoted "$(realpath "$path")")" "$(quoted "/host$path")"
    done
    echo ']'
  done
}
inputs=$(docker run --rm --network=none --entrypoint=gossamer --security-opt=label=disable \
  --volume "$CONFIG:/host$CONFIG:ro" "${GOSSAMER_IMAGE:-gossamer}" list --inputs "/host$CONFIG")
# Of two lines for one setting, the containers take the first.
((${#flags[@]} == 0)) || inputs=$(printf '%s\n' "${flags[@]#--}" | docker run --rm --interactive --network=none \
  --entrypoint=gossamer "${GOSSAMER_IMAGE:-gossamer}" list --inputs /dev/stdin)$'\n'$inputs

end() {
  trap - EXIT
  trap '' INT TERM
  local run
  run=$(docker cp "$(server_container):/var/lib/gossamer/run" - 2>/dev/null | tar -xO 2>/dev/null) || run=
  [[ $(table_overflows) == "$overflows" ]] ||
    echo "fleet.sh: Linux's table of neighbours has overflowed, which breaks connections; enlarge it with: $more_neighbours" >&2
  echo "ending the fleet"
  "${compose[@]}" down --remove-orphans >"$log" 2>&1 || cat "$log" >&2
  rm -f "$log" "$mounts"
  # So that the run's configuration works on this machine.
  [[ -z $run ]] || sed -i -E 's|^([a-z_.]+ = "?)/host/|\1/|' "$RESULTS/$run/config.ini" 2>/dev/null || true
  [[ -z $run ]] || echo "results: $RESULTS/$run"
}
log=$(mktemp) mounts=$(mktemp)
mounts "$inputs" >"$mounts"
COMPOSE_FILE+=:$mounts
trap end EXIT
trap 'exit 130' INT TERM

# up SERVICE... [flags]: what docker-compose says of each container is shown only if it fails.
up() {
  "${compose[@]}" up --detach --no-deps "$@" >"$log" 2>&1 || {
    cat "$log" >&2
    fail "the containers could not be started"
  }
}
mapfile -t inner < <("${compose[@]}" config --services | grep -vx client)
up "${inner[@]}"
server=$(server_container)
# Docker starts a server again that has failed, a few times.
is_over() { [[ $(docker inspect --format '{{.State.Status}}' "$server") == exited ]]; }
# The port is a new one after each start of the server.
show_page() {
  local before=${page:-}
  page=$(docker port "$server" 8080 2>/dev/null) || return 0
  [[ $page == "$before" ]] || echo "status: http://$page/"
}
show_page
SECONDS=0
for ((started = 0; started < clients; )); do
  ! is_over || break
  started=$((started + step < clients ? started + step : clients))
  up --no-recreate --scale client="$started" client
  echo "$started of $clients clients started, ${SECONDS} s"
done

since=0
until
  show_page
  docker logs --follow --since "$since" "$server" 2>&1 | sed -u -E "/^results: |^resume: |info: status: |^the status page's /d" &
  wait $!  # ends for a signal, too
  since=$(date +%s)
  is_over
do
  sleep 1
done
(exit "$(docker inspect --format '{{.State.ExitCode}}' "$server")")
