# shellcheck shell=bash
# Sourced by a test of this folder, from the root. Runs the test again within a Slurm cluster of two hosts (hosts.sh)
# with two CPUs each, and a folder $work. Ends with 77 without slurm-wlm and munge, or without such hosts.
name=$(basename "$0")
export PATH=$PATH:/usr/sbin:/sbin

fail() {
  echo "$name: $*" >&2
  exit 1
}

if [[ ${1:-} != --inside ]]; then
  for tool in slurmctld slurmd sbatch munged; do
    command -v $tool >/dev/null || {
      echo "$name: skipped: there is no $tool (apt-get install slurm-wlm munge)"
      exit 77
    }
  done
  ((EUID == 0)) || { echo "$name: skipped: slurmd needs root"; exit 77; }
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  status=0
  TMPDIR=$work tests/network/hosts.sh 2 "tests/network/$name" --inside "$work" || status=$?
  exit $status
fi
work=$2

head -c 1024 /dev/urandom >"$work/key"
chmod 400 "$work/key"
munged --force --key-file "$work/key" --socket "$work/munge.socket" --pid-file "$work/munge.pid" \
  --log-file "$work/munge.log" --seed-file "$work/munge.seed" --origin 127.0.0.1
mkdir -p "$work/state" "$work/spool/host0" "$work/spool/host1"
cat >"$work/slurm.conf" <<CONF
ClusterName=gossamer
SlurmctldHost=host0
SlurmUser=root
SlurmdUser=root
AuthType=auth/munge
AuthInfo=socket=$work/munge.socket
CredType=cred/munge
MpiDefault=none
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
StateSaveLocation=$work/state
SlurmdSpoolDir=$work/spool/%n
SlurmctldPidFile=$work/slurmctld.pid
SlurmdPidFile=$work/slurmd-%n.pid
SlurmctldLogFile=$work/slurmctld.log
SlurmdLogFile=$work/slurmd-%n.log
NodeName=host[0-1] CPUs=2 State=UNKNOWN
PartitionName=all Nodes=ALL Default=YES State=UP
CONF
echo "CgroupPlugin=cgroup/v1" >"$work/cgroup.conf" # named, so that slurmd does not look for a mounted one
export SLURM_CONF=$work/slurm.conf

on() { # HOST COMMAND...
  local host=$1
  shift
  "$GOSSAMER_ON_HOST" "$host" "$(printf '%q ' "$@")"
}
on host0 slurmctld -c
on host0 slurmd -c
on host1 slurmd -c
for ((k = 0; ; ++k)); do
  on host0 scontrol ping >/dev/null 2>&1 && break
  ((k < 100)) || fail "slurmctld does not answer: $(cat "$work/slurmctld.log")"
  sleep 0.1
done

until_true() { # WHAT COMMAND...: asks ten times a second, two minutes long
  local what=$1 k
  shift
  for ((k = 0; k < 1200; ++k)); do
    "$@" && return
    sleep 0.1
  done
  tail -n 20 "$work"/*.log >&2
  fail "in vain: waited for $what"
}
ended() { [[ -z $(on host0 squeue --noheader --job "$1" 2>/dev/null) ]]; }
