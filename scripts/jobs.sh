#!/usr/bin/env bash
# Prints how many compilers this machine can run at once: CMAKE_BUILD_PARALLEL_LEVEL if it is set, otherwise one per core
# and per 2 GB of memory, within the limits of the control groups.
#
#   scripts/jobs.sh [ROOT]     ROOT: a folder that stands for /
set -euo pipefail
root=${1:-}
[[ -d $root/ ]] || { echo "usage: scripts/jobs.sh [ROOT]" >&2 && exit 2; }
[[ ! ${CMAKE_BUILD_PARALLEL_LEVEL:-} =~ ^[1-9][0-9]*$ ]] || exec echo "$CMAKE_BUILD_PARALLEL_LEVEL"

# Clusters set these for their jobs' threads, and nproc obeys them.
jobs=$(env -u OMP_NUM_THREADS -u OMP_THREAD_LIMIT nproc)

# at_most AMOUNT PER_JOB: an amount such as `max` or -1 is no limit.
at_most() {
  [[ $1 =~ ^[0-9]{1,18}$ ]] || return 0
  ((jobs <= $1 / $2)) || jobs=$(($1 / $2))
}
first_line() { head -n 1 "$1" 2>/dev/null || true; }

at_most "$(sed -n 's/^MemAvailable: *\([0-9]*\).*/\1/p' "$root/proc/meminfo" 2>/dev/null)" 2000000
# A limit may lie on any group above this process's.
while IFS=: read -r _ controllers group; do
  while :; do
    folder=$root/sys/fs/cgroup/$controllers$group
    for file in memory.max memory.high memory.limit_in_bytes; do at_most "$(first_line "$folder/$file")" 2000000000; done
    read -r quota period <<<"$(first_line "$folder/cpu.max") $(first_line "$folder/cpu.cfs_quota_us") $(first_line "$folder/cpu.cfs_period_us")"
    [[ ! $quota$period =~ ^[0-9]+$ ]] || at_most $((quota + period - 1)) "$period"
    [[ $group == */* ]] || break
    group=${group%/*}
  done
done < <(cat "$root/proc/self/cgroup" 2>/dev/null)
echo $((jobs > 0 ? jobs : 1))
