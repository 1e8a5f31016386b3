#!/bin/bash
# Runs a server of Apache ZooKeeper. The arguments are its command, which ends with the path of zoo.cfg.
#
# With db.autocreate=false, an empty server votes only if it starts with the file `initialize`. Otherwise it waits for a leader, and
# copies its data. An empty server cannot tell a new ensemble from a lost disk. So this script creates the file only when ALL
# other servers have answered that they are empty, too. An operator can also create the file while the server waits.
set -eu

config=${!#}
setting() { sed -En "s/^[[:space:]]*$1[[:space:]]*=[[:space:]]*(.*[^[:space:]]).*/\1/p" "${2:-$config}"; }
data=$(setting dataDir)
logs=$(setting dataLogDir)
logs=${logs:-$data}
# The data from 'conclave ensemble adopt'. They are out of date once the ensemble has served, so the same rule applies.
adopted=$data/adopted

has_data() { compgen -G "$data/version-2/snapshot.*" >/dev/null || compgen -G "$logs/version-2/log.*" >/dev/null; }
if has_data; then exec "$@"; fi

# Copies the standard input to HOST:PORT, and prints the answer.
exchange() {
  if [ "$(setting sslQuorum)" = true ]; then
    timeout 10 openssl s_client -quiet -verify_return_error -connect "$1" \
      -cert "$(setting ssl.quorum.keyStore.location)" -CAfile "$(setting ssl.quorum.trustStore.location)"
  else
    local host=${1%:*}
    timeout 10 bash -c 'exec 3<>"/dev/tcp/$0/$1" || exit; cat <&3 & cat >&3' "${host//[][]/}" "${1##*:}"
  fi
}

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
  } | exchange "$1" | {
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

id=$(($(cat "$data/myid")))
list=$(setting dynamicConfigFile)
# The election addresses of the servers that have not answered as empty. An answer stays valid: this server has
# acknowledged nothing since then.
mapfile -t pending < <(grep -Ev "^[[:space:]]*server\.$id[[:space:]]*=" "${list:-$config}" | setting 'server\.[0-9]+' - |
  sed -E 's/^(\[[^]]*\]|[^:]*):[0-9]+:([0-9]+).*/\1:\2/')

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
