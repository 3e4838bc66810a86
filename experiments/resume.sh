# shellcheck shell=bash
# For scripts that go on where they stopped; they source this file.

# A run ends with 0 after Ctrl-C, so the script would start the next one.
trap 'exit 130' INT

# is_done RUN_DIR: an interrupted run has a summary too.
is_done() { [[ -f $1/summary.json ]] && ! grep -q '"stopped_by": *"signal"' "$1/summary.json"; }
