#!/bin/sh
# Starts the server of a fleet. Started again, a container goes on with its run, unless that is complete or has another
# configuration now.
#
#   serve.sh server [CONFIG] [--section.key VALUE ...]
set -eu
own=/var/lib/gossamer

# The program's own folder for a run of this name: runs/NAME, or NAME-2 and so on.
make_run() {
  mkdir -p runs
  run=runs/$1
  number=1
  until mkdir "$run" 2>/dev/null; do
    [ -d "$run" ] || mkdir "$run"
    number=$((number + 1))
    run=runs/$1-$number
  done
  echo "$run"
}

value() { echo "$plan" | sed -n "/^\[run\]/,/^\[/s/^$1 = //p"; }
settings() { sed '/^#/d; /^$/d'; }

plan=$(gossamer "$@" --dry-run -v)
if /opt/gossamer/docker/unfinished.sh && [ "$(echo "$plan" | settings)" = "$(settings <"$own/plan")" ]; then
  exec gossamer "$@" --run.out="$(cat "$own/run")" --run.resume
fi
run=$(value out)
[ -n "$run" ] || run=$(make_run "$(value name)")
echo "$plan" >"$own/plan"
echo "$run" >"$own/run"
exec gossamer "$@" --run.out="$run"
