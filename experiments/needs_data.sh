#!/usr/bin/env bash
# Runs the program, and ends with 77 (skipped) if the folder of a public data set is missing. Damaged or incomplete
# data keeps the program's exit code.
#   experiments/needs_data.sh PROGRAM ARGUMENT...
set -uo pipefail
errors=$(mktemp) || exit 1
trap 'rm -f "$errors"' EXIT
{ "$@" 2>&1 >&3 3>&- | tee --ignore-interrupts "$errors" >&2; } 3>&1
status=$?
folder=$(sed -nE 's|(.*: )?(.*)/[^/]*: no such file .*get_data\.sh.*|\2|p' "$errors" | tail -n 1)
[[ $status != 4 || -z $folder || -e $folder ]] || exit 77
exit $status
