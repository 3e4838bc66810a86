#!/usr/bin/env bash
# Which user docker/entrypoint.sh starts the program as, with stand-ins for the tools that need a container.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin" "$work/data"
: >"$work/member.sh"
sed "s|/proc/self/uid_map|$work/uid_map|; s|/opt/gossamer/docker|$work|; s|/data\b|$work/data|g" \
  "$1/docker/entrypoint.sh" >"$work/entrypoint.sh"
tool() {
  printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1"
  chmod +x "$work/bin/$1"
}
tool id 'echo 0'
# shellcheck disable=SC2016  # for the stand-ins to expand
{
  tool stat 'if [ "$3" = /results ]; then echo "$RESULTS_OWNER"; else echo "$DATA_OWNER"; fi'
  tool chown 'printf "chown %s " "$*"'
  tool setpriv 'echo "$1"'
}

# expect ROOT_OUTSIDE MEMBER RESULTS_OWNER DATA_OWNER OUTPUT
expect() {
  printf '         0 %10d          1\n         1     100000      65536\n' "$1" >"$work/uid_map"
  said=$(PATH=$work/bin:$PATH MEMBER=$2 RESULTS_OWNER=$3 DATA_OWNER=$4 sh "$work/entrypoint.sh")
  [[ $said == "$5" ]] || {
    echo "entrypoint_test.sh: with ${*:1:4}: '$said', expected '$5'" >&2
    exit 1
  }
}
expect 0 server 1234 55 '--reuid=1234'
expect 0 '' 0 55 'chown 1000:1000 /results --reuid=1000'
expect 1234 server 0 0 '--reuid=0'
expect 0 client 1000 1234 '--reuid=1234'
expect 0 client 1000 0 '--reuid=1000'
expect 1234 client 1000 0 '--reuid=0'
