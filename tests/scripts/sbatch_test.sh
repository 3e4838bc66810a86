#!/usr/bin/env bash
# What experiments/cluster/train.sbatch hands to mpirun. Slurm's own launcher, by which mpirun reaches the other nodes,
# takes SLURM_CPUS_PER_TASK for its own up to 21.08 and would give each of them so many cores alone.
set -euo pipefail
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/mpirun" <<'MPIRUN'
#!/usr/bin/env bash
echo "cpus_per_task=${SLURM_CPUS_PER_TASK-unset} nodes=${SLURM_NNODES-unset} $*"
MPIRUN
chmod +x "$work/mpirun"
said=$(PATH=$work:$PATH SLURM_CPUS_PER_TASK=3 SLURM_NNODES=2 SLURM_NTASKS=4 GOSSAMER=program \
  bash experiments/cluster/train.sbatch some.ini --run.out out)
expected='cpus_per_task=unset nodes=2 --bind-to core --map-by slot:PE=3 -n 4 program train some.ini --run.out out --run.resume'
[[ $said == "$expected" ]] || {
  printf 'mpirun was given\n%s\nand not\n%s\n' "$said" "$expected" >&2
  exit 1
}
