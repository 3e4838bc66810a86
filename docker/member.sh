# Read by entrypoint.sh, as root: gives this container its number and keys in the fleet of a compose file, as flags.
#
#   MEMBER        server, aggregator, client or second
#   CLIENTS       their number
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

make_keys() {
  [ ! -s "/keys/secret/$((CLIENTS - 1)).key" ] || return 0
  chown -R "$owner" /keys
  $as_owner gossamer keygen /keys --clients "$CLIENTS" >/dev/null
  chown -R daemon:daemon /keys  # not root, as whom programs run under rootless Docker
}

# Sets `number`: that of this container, if no other has it. It is taken as long as this process, and what it becomes,
# holds the lock on the key.
take_number() {
  for _ in $(seq 300); do
    tried=0
    while [ "$tried" -lt "$CLIENTS" ]; do
      number=$(((place - 1 + tried) % CLIENTS))
      if [ -s "/keys/clients/$number.pub" ]; then
        exec 9<"/keys/secret/$number.key"
        ! flock --nonblock 9 || return 0
      fi
      tried=$((tried + 1))
    done
    sleep 1
  done
  fail "no key is free in /keys: are there more than $CLIENTS clients, or no server that makes keys?"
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
[ -z "${AGGREGATORS:-}" ] || set -- --topology.name=tree --topology.tree.fanout="$AGGREGATORS" "$@"
if [ -n "${SECOND:-}" ]; then
  until [ -s /second_public/second.pub ]; do sleep 1; done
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
      until [ -s /keys/secret/server.key ]; do sleep 1; done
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
    until [ -s /keys/server.pub ]; do sleep 1; done
    set -- --folder=/second --security.server_key=/keys/server.pub "$@"
    ;;
  *) fail "MEMBER = $MEMBER: expected server, aggregator, client or second" ;;
esac
if [ -n "$key" ]; then
  install -m 600 -o "$owner" -g "$group" "/keys/secret/$key.key" "$own/key"
  set -- --security.key_file="$own/key" "$@"
fi
set -- "$command" "$@"
