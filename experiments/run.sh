#!/usr/bin/env bash
# `gossamer experiment run` for ctest and the scripts beside this one, from the root of the project.
#   experiments/run.sh NAME [OUT_DIR] [FLAG...]      tables, pictures and index.html; the runs are in OUT_DIR/runs
# GOSSAMER names the program. Ends with 77 if a data set is missing, with 1 if a claim or a run fails.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
name=$1 out=runs/$1
shift
if (($#)) && [[ $1 != -* ]]; then
  out=${1:-$out}
  shift
fi
# The scripts add a --set of their own, and the program takes only the last.
flags=() settings=
while (($#)); do
  case $1 in
    --set) settings+=" ${2:-}" && shift ;;
    --set=*) settings+=" ${1#--set=}" ;;
    *) flags+=("$1") ;;
  esac
  shift
done
read -r settings <<<"$settings"
program=${GOSSAMER:-build/release/gossamer}
if ! command -v "$program" >/dev/null; then
  echo "run.sh: $program is missing; scripts/quickstart.sh builds it, and GOSSAMER names another program" >&2
  exit 1
fi
experiments/needs_data.sh "$program" experiment run "experiments/$name.experiment" \
  --runs "$out/runs" --out "$out" "${flags[@]}" --set "$settings"
case $? in
  0) exit 0 ;;
  77) exit 77 ;;
  130) exit 130 ;;
  *) exit 1 ;;
esac
