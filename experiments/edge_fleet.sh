#!/usr/bin/env bash
# Trains a fleet of unlike devices in three ways, in simulation and in containers, and draws accuracy by time.
#   experiments/edge_fleet.sh [OUT_DIR] [--section.key=VALUE...]      OUT_DIR/curves.svg; the runs are beside it
# CONFIG (docker/edge.ini), CLIENTS (100) and DATA are those of scripts/fleet.sh, and GOSSAMER names the program.
# Relative paths begin at the root of the project.
set -euo pipefail
cd "$(dirname "$0")/.."
out=runs/edge_fleet
if (($#)) && [[ $1 != -* ]]; then
  out=$1
  shift
fi
program=${GOSSAMER:-build/release/gossamer} clients=${CLIENTS:-100}
if ! command -v "$program" >/dev/null; then
  echo "edge_fleet.sh: $program is missing; scripts/quickstart.sh builds it, and GOSSAMER names another program" >&2
  exit 1
fi
export CONFIG=${CONFIG:-docker/edge.ini} RESULTS=$out GOSSAMER_DATA=${DATA:-${GOSSAMER_DATA:-data}}
[[ ! $CONFIG -ef docker/edge.ini || -e $GOSSAMER_DATA/mnist ]] || scripts/get_data.sh mnist "$GOSSAMER_DATA/mnist"

ways=(bsp backup buffered)
declare -A flags=([bsp]='' [backup]=--sync.backup_workers=3 [buffered]='--sync.mode=buffered --compression.up=one_bit')
declare -A titles=([bsp]='bsp' [backup]='3 backup workers' [buffered]='buffered, one_bit')
common=(--devices.emulated=true --run.overwrite=true "$@")

for way in "${ways[@]}"; do
  read -ra own <<<"${flags[$way]}"
  "$program" simulate "$CONFIG" "${own[@]}" "${common[@]}" --data.clients="$clients" --run.out="$out/$way-simulated" -q
done
for way in "${ways[@]}"; do
  read -ra own <<<"${flags[$way]}"
  scripts/fleet.sh "$clients" "${own[@]}" "${common[@]}" --run.out="$way-real"
done

# value RUN KEY: what the run's summary says.
value() { sed -n "s/.*\"$2\": *\"\{0,1\}\([^\",}]*\).*/\1/p" "$out/$1/summary.json" | head -n 1; }

colours=('#0072B2' '#D55E00' '#009E73') curves=
printf '%-18s %12s %9s %7s  %s\n' '' simulated real ratio model
for i in "${!ways[@]}"; do
  way=${ways[i]} model=differs
  [[ $(value "$way-real" model_sha256) != "$(value "$way-simulated" model_sha256)" ]] || model=same
  awk -v title="${titles[$way]}" -v model=$model -v simulated="$(value "$way-simulated" time_s)" \
    -v real="$(value "$way-real" time_s)" \
    'BEGIN { printf "%-18s %10.1f s %7.1f s %7.2f  %s\n", title, simulated, real, real / simulated, model }'
  for kind in simulated real; do
    "$program" plot "$out/$way-$kind" --x time --y test_accuracy --out "$out/$way-$kind.csv" -q
  done
  curves+="'$way-simulated.csv' using 3:(100 * \$4) with lines lw 1.5 dt '-' lc rgb '${colours[i]}' notitle, "
  curves+="'$way-real.csv' using 3:(100 * \$4) with points pt 7 ps 0.5 lc rgb '${colours[i]}' title '${titles[$way]}', "
done
(cd "$out" && gnuplot) <<GNUPLOT
set terminal svg size 720,400 font 'sans-serif,13' background 'white' noenhanced
set output 'curves.svg'
set datafile separator ','
set title 'Dots: $clients containers. Dashes: their simulation'
set xlabel 'seconds since the first round began'
set ylabel 'test accuracy (%)'
set key bottom right
set grid lc rgb '#dddddd'
set border 3
set tics nomirror
plot [0:] ${curves%, }
GNUPLOT
echo "results: $out/curves.svg"
