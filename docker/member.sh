# Read by entrypoint.sh, as root: gives this container its number and keys in the fleet of a compose file, as flags.
#
#   MEMBER        server, aggregator, client or second
#   CLIENTS       their number; if empty, the server counts the containers
#   AGGREGATORS   of a tree, their number
#   SECOND        the address of a second server
#   INPUTS        lines of SETTING=VALUE; without it, the files of the configuration are looked for in /data
#
# The volume /keys has the keys of all. No program can read the secret ones there; each gets a copy of its own.
# shellcheck shell=sh disable=SC2034,SC2154  # variables of entrypoint.sh
own=/var/lib/gossamer  # kept as long as this container
config=/etc/gossamer/federation.ini

fail() {
  echo "gossamer: $*" >&2
  exit 2
}

# Docker's names end in the container's number among its like: fleet_client_7.fleet_default, or fleet-client-7.
name=$(getent -s hosts:dns hosts "$(hostname -i | cut -d " " -f 1)" | sed -n 's/^[^ ]* *\([^. ]*\).*/\1/p')
place=${name##*[_-]}
case $place in
  '' | *[!0-9]*) place=1 ;;
esac

# await WHAT COMMAND...: until the command succeeds.
await() {
  what=$1 waited=0
  shift
  until "$@"; do
    [ $waited != 30 ] || echo "gossamer: waiting for $what" >&2
    [ $((waited += 1)) -le 600 ] || fail "has waited ten minutes for $what"
    sleep 1
  done
}

# Docker's DNS has one address per running container of a service.
count_is_steady() {
  counts="$(getent -s hosts:dns ahostsv4 client | grep -c STREAM) ${counts:-}"
  # shellcheck disable=SC2086  # the counts, newest first
  set -- $counts
  CLIENTS=$1
  [ "$1" -gt 0 ] && [ "$1" = "${2:-}" ] && [ "$1" = "${3:-}" ] && [ "$1" = "${4:-}" ]
}

# A run that is resumed keeps its number, although some of its containers may be down.
count_clients() {
  if [ -s "$own/clients" ] && /opt/gossamer/docker/unfinished.sh; then
    CLIENTS=$(cat "$own/clients")
    return
  fi
  await "a steady number of client containers" count_is_steady
  echo "$CLIENTS" >"$own/clients"
  echo "the fleet has $CLIENTS clients"
}

# The volume outlives a fleet, so the number counts only while a server holds its lock.
publish_count() {
  echo "$CLIENTS" >/keys/count
  exec 8</keys/count
  flock 8
}
read_count() { [ -s /keys/count ] && ! flock --shared --nonblock /keys/count true && CLIENTS=$(cat /keys/count); }

make_keys() {
  [ ! -s "/keys/secret/$((CLIENTS - 1)).key" ] || return 0
  chown -R "$owner" /keys
  $as_owner gossamer keygen /keys --clients "$CLIENTS" >/dev/null
  chown -R daemon:daemon /keys  # not root, as whom programs run under rootless Docker
}

# Sets `number`: that of this container, if no other has it. It is taken as long as this process, and what it becomes,
# holds the lock on the key.
take_number() {
  await "the server's keys" test -s "/keys/clients/$((CLIENTS - 1)).pub"
  for tried in $(seq 0 $((CLIENTS - 1))); do
    number=$(((place - 1 + tried) % CLIENTS))
    exec 9<"/keys/secret/$number.key"
    ! flock --nonblock 9 || return 0
  done
  echo "gossamer: $name is not needed, since the run has its $CLIENTS clients; for more, set CLIENTS or begin anew" \
    "with docker compose down" >&2
  exit 0  # a failure would be restarted
}

# The one above client `number`; aggregators have equal shares of the clients, in order (docs/trees.md).
aggregator_above() {
  above=$((((number + 1) * AGGREGATORS - 1) / CLIENTS))
  separator=${name%"$place"}
  separator=${separator#"${separator%?}"}
  echo "${name%client"$separator$place"}aggregator$separator$((above + 1))"
}

inputs_in_data() {
  $as_owner gossamer list --inputs "$config" 2>/dev/null | while IFS='=' read -r setting path; do
    [ -e "$path" ] || [ ! -e "/data/$path" ] || printf '%s\n' "$setting=/data/$path"
  done
}

settings_of_peer() { printf '%s\n' "client.listen=tcp://$(hostname -i | cut -d " " -f 1):*" security.clients=/keys/clients; }

# The page listens on the container's loopback. Connections to its published port come from the gateway, and those of
# other containers do not.
relay_status_page() {
  gateway=$(ip -4 route show default | awk '{ print $3; exit }')
  [ -n "$gateway" ] || return 0
  address=$(ip -4 route get "$gateway" | sed -n 's/.* src \([^ ]*\).*/\1/p')
  $as_owner socat -T 15 "TCP4-LISTEN:8080,bind=$address,range=$gateway/32,reuseaddr,fork,max-children=32" \
    TCP4:127.0.0.1:8080 2>/dev/null &
  echo "the status page's address on the host: docker port $(hostname) 8080"
}

install -d -m 700 -o "$owner" -g "$group" "$own"
command=$1
shift
if [ -z "${CLIENTS:-}" ]; then
  case $MEMBER in
    server)
      count_clients
      make_keys
      publish_count
      ;;
    aggregator | client) await "the server to count the clients" read_count ;;
  esac
fi
[ "$MEMBER" = second ] || set -- "$@" --data.clients="${CLIENTS:-}"
[ -z "${AGGREGATORS:-}" ] || set -- --topology.name=tree --topology.tree.fanout="$AGGREGATORS" "$@"
if [ -n "${SECOND:-}" ]; then
  await "the second server's key" test -s /second_public/second.pub
  set -- --privacy.secure_aggregation=two_servers --security.second_server_key=/second_public/second.pub "$@"
  [ "$MEMBER" != server ] || set -- --server.second="$SECOND" "$@"
fi
# Unless the command has such flags.
while IFS= read -r setting; do
  case " $*" in
    *" --${setting%%=*}"[\ =]*) ;;
    *) [ -z "$setting" ] || set -- "$@" "--$setting" ;;
  esac
done <<LINES
${INPUTS-$(inputs_in_data)}
$([ "$MEMBER" != client ] || settings_of_peer)
LINES
key=
case $MEMBER in
  server | aggregator)
    key=server
    if [ "$MEMBER" = server ]; then
      make_keys
      relay_status_page
      program=/opt/gossamer/docker/serve.sh
      set -- --server.status_listen=127.0.0.1:8080 "$@"
    else
      [ "$place" -le "$AGGREGATORS" ] || fail "$name: there are only $AGGREGATORS aggregators"
      await "the server's keys" test -s /keys/secret/server.key
      set -- --server.id="$((place - 1))" "$@"
    fi
    set -- --security.clients=/keys/clients "$@"
    ;;
  client)
    take_number
    key=$number
    [ -z "${AGGREGATORS:-}" ] || set -- "$@" --server.connect="tcp://$(aggregator_above):5555"
    set -- --client.id="$number" --security.server_key=/keys/server.pub "$@"
    ;;
  second)
    chown "$owner:$group" /second
    $as_owner gossamer second-server --folder /second --keygen >/dev/null
    install -m 644 /second/second.pub /second_public/new.pub
    mv /second_public/new.pub /second_public/second.pub
    await "the server's keys" test -s /keys/server.pub
    set -- --folder=/second --security.server_key=/keys/server.pub "$@"
    ;;
  *) fail "MEMBER = $MEMBER: expected server, aggregator, client or second" ;;
esac
if [ -n "$key" ]; then
  install -m 600 -o "$owner" -g "$group" "/keys/secret/$key.key" "$own/key"
  set -- --security.key_file="$own/key" "$@"
fi
set -- "$command" "$@"
