#!/usr/bin/env bash
# scripts/fleet.sh up to where it needs containers, with a stand-in for Docker: its help, its refusals, and the table of
# clients.
set -euo pipefail
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cat >"$work/docker" <<'DOCKER'
#!/usr/bin/env bash
# A fleet with a server if FLEET is set.
case $1 in
  ps) [[ -z ${FLEET:-} ]] || echo 5e7fe7 ;;
  info) echo "${ENGINE_BYTES:-1000000000000}" ;;
  exec) cat "$FLEET" ;;
  image) cat "$0.label" ;;
  build) printf '%s\n' "$@" | sed -n 's/^sources=//p' >"$0.label" ;;
  compose) [[ $2 != up ]] ;;
esac
DOCKER
chmod +x "$work/docker"

# expect CODE TEXT COMMAND...: the exit code, and a line that has the text.
expect() {
  local code=$1 text=$2 status=0
  shift 2
  "$@" >"$work/said" 2>&1 || status=$?
  [[ $status == "$code" ]] && grep -qF -- "$text" "$work/said" && return
  echo "fleet_test.sh: expected exit code $code and '$text' from: $*; got $status and:" >&2
  cat "$work/said" >&2
  exit 1
}

expect 0 'usage: scripts/fleet.sh [N]' scripts/fleet.sh --help
for number in ten 0 -1 1.5; do
  expect 2 "$number: expected the number of clients" scripts/fleet.sh "$number"
done
expect 2 'expected the number of clients' scripts/fleet.sh 3 4
expect 1 'no Docker engine answers' env DOCKER_HOST="unix://$work/nobody" scripts/fleet.sh 3

export PATH=$work:$PATH
expect 1 'no fleet runs here' scripts/fleet.sh --clients
expect 1 'clients need about' scripts/fleet.sh 99999
expect 1 'and 2000 MB are free' env ENGINE_BYTES=2000000000 scripts/fleet.sh 10
expect 1 'has no CMakeLists.txt' env GOSSAMER_PROJECT=docs scripts/fleet.sh 1
expect 1 'needs CONFIG' env GOSSAMER_PROJECT=examples/own_module scripts/fleet.sh 1

# The image is built once per state of the sources.
mkdir -p "$work/project/scripts"
cp scripts/fleet.sh "$work/project/scripts"
touch "$work/project/run.ini"
start=(env CONFIG="$work/project/run.ini" DATA="$work" "$work/project/scripts/fleet.sh" 1)
for version in first second; do
  echo "// $version" >"$work/project/main.cpp"
  expect 1 'building the image' "${start[@]}"
  echo "# $version" >"$work/project/run.ini"
  expect 1 'the containers could not be started' "${start[@]}"
  [[ $(<"$work/said") != *building* ]]
done

cat >"$work/status.json" <<'JSON'
{"run":"mnist","rounds":9,"population":3,"here":1,"bytes_up":7,"bytes_down":9,"last":{"round":4,"clients":2},"clients":[{"client":0,"here":true,"state":"connected","updates":3,"refused":0,"examples":600,"samples_per_s":1250,"last_round":4,"bytes_up":6653480,"last_word":""},{"client":12,"here":false,"state":"offline","updates":1,"refused":1,"examples":0,"samples_per_s":0,"last_round":2,"bytes_up":42,"last_word":"said \"{1}\", and left"}]}
JSON
export FLEET=$work/status.json
expect 1 'a fleet runs already' scripts/fleet.sh 3
expect 0 '    12  offline        2          0        1            42  said \"{1}\", and left' scripts/fleet.sh --clients
expect 0 '     0  connected      4       1250        3       6653480' scripts/fleet.sh --clients
[[ $(wc -l <"$work/said") == 3 ]]
