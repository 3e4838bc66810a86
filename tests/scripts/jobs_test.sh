#!/usr/bin/env bash
# The number of compilers that scripts/jobs.sh allows on a make-believe machine with 28 cores.
#   jobs_test.sh SOURCE_DIR
set -euo pipefail
script=$1/scripts/jobs.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset CMAKE_BUILD_PARALLEL_LEVEL

write() {
  mkdir -p "$(dirname "$work/$1")"
  printf '%s\n' "${@:2}" >"$work/$1"
}
expect() {
  local said
  said=$(PATH=$work/bin:$PATH "$script" "$work")
  [[ $said != "$1" ]] || return 0
  echo "jobs_test.sh: line ${BASH_LINENO[0]}: $said instead of $1" >&2
  exit 1
}
# shellcheck disable=SC2016  # expanded when the stand-in runs
write bin/nproc '#!/bin/sh' 'echo "${OMP_NUM_THREADS:-28}"'
chmod +x "$work/bin/nproc"

expect 28
OMP_NUM_THREADS=1 expect 28
write proc/meminfo 'MemTotal:       128000000 kB' 'MemAvailable:    41000000 kB'
expect 20

write proc/self/cgroup 0::/user.slice/user-7.slice/session.scope
write sys/fs/cgroup/user.slice/user-7.slice/session.scope/memory.max max
write sys/fs/cgroup/user.slice/cpu.max 'max 100000'
expect 20
write sys/fs/cgroup/user.slice/user-7.slice/memory.max $((8 << 30))
expect 4
CMAKE_BUILD_PARALLEL_LEVEL=9 expect 9
CMAKE_BUILD_PARALLEL_LEVEL='' expect 4
write sys/fs/cgroup/cpu.max '250000 100000'
expect 3
write sys/fs/cgroup/user.slice/memory.high 1000000000
expect 1

# Version 1 of control groups.
rm -r "$work/sys"
write proc/self/cgroup 5:memory:/slurm/job_3 4:cpu,cpuacct:/ 1:name=systemd:/
write sys/fs/cgroup/memory/memory.limit_in_bytes 9223372036854771712
write sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us -1
write sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us 100000
expect 20
write sys/fs/cgroup/memory/slurm/job_3/memory.limit_in_bytes 12000000000
expect 6
write sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us 200000
expect 2
