#!/bin/bash
# Runs a server of Apache ZooKeeper. The arguments are its command, which ends with the path of zoo.cfg.
#
# With db.autocreate=false, an empty server votes only if it starts with the file `initialize`. Otherwise it waits for a leader, and
# copies its data. An empty server cannot tell a new ensemble from a lost disk. So this script creates the file only when ALL
# other servers have answered that they are empty, too. An operator can also create the file while the server waits.
#
# Beside the server, a loop of this script replaces the connections of the election while the server has no quorum.
set -eu

config=${!#}
setting() { sed -En "s/^[[:space:]]*$1[[:space:]]*=[[:space:]]*(.*[^[:space:]]).*/\1/p" "${2:-$config}"; }
data=$(setting dataDir)
logs=$(setting dataLogDir)
logs=${logs:-$data}
# The data from 'conclave ensemble adopt'. They are out of date once the ensemble has served, so the same rule applies.
adopted=$data/adopted

has_data() { compgen -G "$data/version-2/snapshot.*" >/dev/null || compgen -G "$logs/version-2/log.*" >/dev/null; }

# Takes HOST:PORT and a timeout in seconds. Copies the standard input there, and prints the answer.
exchange() {
  if [ "$(setting sslQuorum)" = true ]; then
    timeout "$2" openssl s_client -quiet -verify_return_error -connect "$1" \
      -cert "$(setting ssl.quorum.keyStore.location)" -CAfile "$(setting ssl.quorum.trustStore.location)"
  else
    local host=${1%:*}
    timeout "$2" bash -c 'exec 3<>"/dev/tcp/$0/$1" || exit; cat <&3 & cat >&3; wait' "${host//[][]/}" "${1##*:}"
  fi
}

id=$(($(cat "$data/myid")))

# Prints the id, the port for followers and the address for elections of each server.
servers() {
  local list
  list=$(setting dynamicConfigFile)
  sed -En 's/^[[:space:]]*server\.([0-9]+)[[:space:]]*=[[:space:]]*(\[[^]]*\]|[^:]*):([0-9]+):([0-9]+).*/\1 \3 \2:\4/p' "${list:-$config}"
}

# The connections of the election are silent between elections, so a firewall may forget them. The server with the higher id owns
# the connection of a pair. When a caller names the lower id, that server dials again (Apache's QuorumCnxManager).
renew_connections() {
  local own other address
  own=$(servers | sed -n "s/^$id [0-9]* //p")
  [ "$(setting quorumListenOnAllIPs)" != true ] || own=127.0.0.1:${own##*:}
  while read -r other _ address; do
    ((other != id)) || continue
    ((other > id)) || address=$own
    printf "$(printf %016x $((other < id ? other : id)) | sed 's/../\\x&/g')" | exchange "$address" 3 &
  done < <(servers)
  wait
}

# A server with a quorum has a connection between a leader and a follower: established, and without retransmissions.
# Linux lists the connections, whereas each question to the server would leave a line in its log.
keep_in_touch() {
  local ports= misses=0
  while sleep 1 && kill -0 $$; do
    [ -n "$ports" ] || ports=$(servers | while read -r _ port _; do printf '%04X\n' $((10#$port)); done | paste -sd '|')
    if grep -Eqs ":($ports) ([^ ]+ )?01 [^ ]+ [^ ]+ 00000000 " /proc/net/tcp /proc/net/tcp6; then
      misses=0
    elif ((++misses % 4 == 3)); then
      renew_connections
      ports=
    fi
  done
}
if [ -r /proc/net/tcp ] && (($(servers | wc -l) > 1)); then (set +e && keep_in_touch) </dev/null &>/dev/null & fi

# Java looks names up in the midst of an election, and would wait ten seconds for each silent name server.
export RES_OPTIONS=${RES_OPTIONS:-timeout:1 attempts:1}

# After a failed write, Apache would append behind the torn record, and lose that part of its log at the next start. So Java must abort.
export LANGUAGE=en JDK_JAVA_OPTIONS="${JDK_JAVA_OPTIONS:-} -XX:+IgnoreUnrecognizedVMOptions -XX:+UnlockDiagnosticVMOptions \
-XX:AbortVMOnException=java.io.IOException '-XX:AbortVMOnExceptionMessage=No space left on device' \
-XX:+SuppressFatalErrorMessage -XX:-CreateCoredumpOnCrash"

# Apache does not sync snapshot.0, its first snapshot, so a power failure can tear it. A whole snapshot ends with a slash.
first=$data/version-2/snapshot.0
if [ -e "$first" ] && [ "$(tail -c 1 "$first" | tr -d '\0')" != / ]; then
  if compgen -G "$logs/version-2/log.*" >/dev/null; then
    # That snapshot has no znodes, so the logs have all data.
    export JAVA_TOOL_OPTIONS="${JAVA_TOOL_OPTIONS:-} -Dzookeeper.snapshot.trust.empty=true"
  else
    rm "$first"
  fi
fi

if has_data; then exec "$@"; fi

# Reads a big-endian number with this many bytes.
number() {
  local hex
  hex=$(dd bs=1 count="$1" | od -An -v -tx1 | tr -d ' \n')
  [ ${#hex} = $(($1 * 2)) ] && echo $((16#$hex))
}

# Prints the zxid and the epoch of a server's vote. Without a quorum, only the election port reveals them. It answers
# each notification of a non-member with its vote, and does not count that notification (Apache's FastLeaderElection).
vote_of() {
  {
    # An id above those of all members, and then blank notifications of 40 bytes.
    printf "\\0\\0\\0\\1\\0\\0\\0\\x$(printf %x $((id % 256)))"
    while printf '\0\0\0\50' && head -c 40 /dev/zero; do sleep 0.1; done
  } | exchange "$1" 10 | {
    # The first answer may be a repeated one from an earlier connection. The zxid follows the length, the state and the leader.
    length=$(number 4) && dd bs=1 count=$((length + 16)) >/dev/null &&
      zxid=$(number 8) && number 8 >/dev/null && epoch=$(number 8) && echo "$zxid $epoch"
  }
} 2>/dev/null

# Takes a vote. Succeeds if its server has nothing that this server would lack.
is_unused() {
  local zxid=$1 epoch=$2 first file
  if [ ! -d "$adopted" ]; then
    ((zxid <= 0 && epoch <= 0))
    return
  fi
  # Each election raises the epoch above that of the adopted data.
  first=$(cat "$adopted/currentEpoch" 2>/dev/null || echo 0)
  for file in "$adopted"/*; do
    if [[ $file =~ /(log|snapshot)\.([0-9a-f]+)[0-9a-f]{8}(\.[a-z]+)?$ ]] && ((16#${BASH_REMATCH[2]} > first)); then
      first=$((16#${BASH_REMATCH[2]}))
    fi
  done
  ((zxid >> 32 <= first && epoch <= first))
}

# The election addresses of the servers that have not answered as empty. An answer stays valid: this server has
# acknowledged nothing since then.
mapfile -t pending < <(servers | grep -v "^$id " | cut -d ' ' -f 3)

told=
ask_others() {
  local i vote reasons=
  for i in "${!pending[@]}"; do
    if ! vote=$(vote_of "${pending[i]}"); then
      reasons+=" ${pending[i]} does not answer."
    elif is_unused $vote; then
      unset 'pending[i]'
    else
      reasons+=" ${pending[i]} has data."
      # Each question leaves a warning in the log of that server.
      next_question=$((SECONDS + 30))
    fi
  done
  [ -z "$reasons" ] || [ "$reasons" = "$told" ] ||
    echo "This server is empty, so it waits for a leader and does not vote.$reasons If no majority has data, see 'Empty servers' in Conclave's guide to ensembles." >&2
  told=$reasons
}

may_vote() { [ ${#pending[@]} = 0 ] || [ -e "$logs/initialize" ]; }

# A start without a vote leaves the epoch -1, with which Apache refuses `initialize`.
forget_epochs() { rm -f "$data"/version-2/{current,accepted}Epoch; }

if ! may_vote; then
  forget_epochs
  # The server must end with this script, even after SIGKILL.
  tied=(setpriv --pdeathsig KILL)
  "${tied[@]}" true 2>/dev/null || tied=(env)
  "${tied[@]}" "$@" &
  server=$!
  trap 'kill $server; wait $server; exit' TERM INT
  next_question=0
  while kill -0 $server 2>/dev/null && ! has_data && ! may_vote; do
    sleep 1
    ((SECONDS < next_question)) || ask_others
  done
  if has_data || ! may_vote; then
    wait $server
    exit
  fi
  # Apache looks for the file only at its start.
  kill $server 2>/dev/null || :
  wait $server || :
  trap - TERM INT
fi

if ! has_data; then
  forget_epochs
  if [ -d "$adopted" ]; then
    mv -T "$adopted" "$data/version-2"
  else
    mkdir -p "$logs"
    touch "$logs/initialize"
  fi
fi
exec "$@"
