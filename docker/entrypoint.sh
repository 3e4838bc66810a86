#!/bin/sh
# Starts the program as an ordinary user without rights: the owner of the folder mounted at /results, so that the results
# belong to whoever mounted it; for a fleet's client, the owner of /data. What needs root is done before:
#
#   RATE=10mbit              limits what this container sends (needs NET_ADMIN)
#   MEMBER=server|client|... gives it its part in a fleet (member.sh)
set -eu
trap 'exit 0' TERM INT  # signals have no default effect on the first process of a container
program=gossamer

if [ "$(id -u)" != 0 ]; then
  exec tini -s -e 143 -- "$program" "$@"
fi

if [ -n "${RATE:-}" ]; then
  tc qdisc replace dev eth0 root tbf rate "$RATE" burst 128kb latency 400ms || {
    echo "gossamer: RATE = $RATE: expected a rate such as 10mbit, and the capability NET_ADMIN" >&2
    exit 2
  }
fi

folder=/results
if [ "${MEMBER:-}" = client ] && [ -d /data ]; then folder=/data; fi
owner=$(stat -c %u $folder)
group=$(stat -c %g $folder)
# Under rootless Docker the container's root is the user outside, who must keep the folder.
outside=$(awk '$1 == 0 { print $2 }' /proc/self/uid_map)
if [ "$owner" = 0 ] && [ "$outside" = 0 ]; then  # made by Docker itself
  owner=1000 group=1000
  [ $folder != /results ] || chown "$owner:$group" /results
fi
as_owner="setpriv --reuid=$owner --regid=$group --clear-groups --inh-caps=-all --bounding-set=-all --no-new-privs"

if [ -n "${MEMBER:-}" ]; then
  # shellcheck source=/dev/null
  . /opt/gossamer/docker/member.sh
fi

# A start that is called off ends with 0, like a run.
exec $as_owner tini -s -e 143 -- "$program" "$@"
