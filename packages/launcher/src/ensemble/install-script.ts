import { CHOOSE_RELEASE } from './apache/choose-script.ts'
import { NETTY_FACTORY, PRODUCTION_DATA } from './zoo-cfg.ts'

/** Ubuntu 22.04 has ZooKeeper 3.4, which cannot read a client port in a `server` line. */
const VERSION = `case $version in
  3.[0-4].*) fail "this system has ZooKeeper $version, and zoo.cfg needs 3.5 or newer: run 'conclave ensemble upgrade'" ;;
  3.[56].* | 3.7.0*) echo "install.sh: warning: ZooKeeper $version ignores settings of zoo.cfg that protect locks and data: run 'conclave ensemble upgrade'" >&2 ;;
  3.7.* | 3.8.[0-3] | 3.9.[013]) echo "install.sh: warning: ZooKeeper $version can lose acknowledged writes: run 'conclave ensemble upgrade'" >&2 ;;
esac`

const SASL = `jaas=$(cat zookeeper.service /etc/systemd/system/zookeeper.service.d/*.conf 2>/dev/null |
  sed -En 's/^[^#]*-Djava\\.security\\.auth\\.login\\.config==?([^ "]*).*/\\1/p' | tail -n 1)
if grep -qs DigestLoginModule "$jaas" && ! grep -q '^[^#]*fips-mode' zoo.cfg zookeeper.service; then
  printf '\\nfips-mode=false\\n' >>zoo.cfg
  echo "ZooKeeper refuses SASL's DIGEST-MD5 in its FIPS mode, so zoo.cfg has got the setting fips-mode=false."
fi`

/** Java takes memory only as it needs it, so a small machine works until the cluster fills. */
const MEMORY = `heap=$(sed -En 's/^ExecStart=.* -Xmx([0-9]+)g .*/\\1 GiB/p; s/^ExecStart=.* -Xmx([0-9]+)m .*/\\1 MiB/p' zookeeper.service)
memory=$(awk -v heap="$heap" '/^MemTotal:/ { print int($2 / (heap ~ /G/ ? 1048576 : 1024)) }' /proc/meminfo 2>/dev/null) || :
if [ -n "$heap" ] && [ -n "$memory" ] && [ "$memory" -le "\${heap% *}" ]; then
  echo "install.sh: warning: this machine has too little memory for a heap of $heap: add memory, or lower -Xmx in zookeeper.service and the maxBytes of queues" >&2
fi`

const DATA = `id zookeeper >/dev/null 2>&1 || useradd --system --user-group --home-dir ${PRODUCTION_DATA} --shell /usr/sbin/nologin zookeeper
install -d -o zookeeper -g zookeeper -m 750 ${PRODUCTION_DATA}
install -o zookeeper -g zookeeper -m 644 myid ${PRODUCTION_DATA}/myid
# 'conclave ensemble adopt' adds the data of an embedded server. run-server.sh uses them only for a new ensemble.
if [ -e version-2 ] && [ ! -e ${PRODUCTION_DATA}/version-2 ] && [ ! -e ${PRODUCTION_DATA}/adopted ]; then
  rm -rf ${PRODUCTION_DATA}/adopted.tmp
  cp -r version-2 ${PRODUCTION_DATA}/adopted.tmp
  chown -R zookeeper:zookeeper ${PRODUCTION_DATA}/adopted.tmp
  mv ${PRODUCTION_DATA}/adopted.tmp ${PRODUCTION_DATA}/adopted
fi`

const TLS = `if grep -Eq '^[[:space:]]*(secureClientPort|client\\.portUnification)' zoo.cfg && ! grep -q '^[[:space:]]*serverCnxnFactory' zoo.cfg; then
  printf '\\n%s\\n' '${NETTY_FACTORY}' >>zoo.cfg
  echo "ZooKeeper speaks TLS only with Netty, so zoo.cfg has got the setting serverCnxnFactory."
fi
# Copies the key stores and trust stores that lie beside this script. Without one, ZooKeeper would fail each handshake.
stores() { sed -En 's/^ssl\\.(quorum\\.)?(key|trust)Store\\.location *= *(.*[^[:space:]]).*/\\3/p' zoo.cfg; }
stores | while read -r store; do
  rm -f "$store.new"
  file=./\${store#/etc/zookeeper/}
  [ ! -f "$file" ] || install -D -g zookeeper -m 640 "$file" "$store.new"
  [ -e "$store.new" ] || [ -e "$store" ] || fail "zoo.cfg names $store, which does not exist: the server has not been restarted"
done
old_quorum=$(grep -s '^sslQuorum=true' /etc/zookeeper/zoo.cfg) || :
new_quorum=$(grep '^sslQuorum=true' zoo.cfg) || :`

/** In the line of the server itself, 0.0.0.0 makes the others use the address that they know. A shared list cannot have it. */
function ownAddress(canReconfigure: boolean): string {
  const remedy = canReconfigure
    ? `fail "$name leads to a loopback address here, so this server could not join again after a restart: give $name its real address in /etc/hosts"`
    : `sed -i "s/^\\(server\\.$(cat myid)=\\)[^:]*/\\10.0.0.0/" zoo.cfg`
  return `# Debian maps a host's own name to 127.0.1.1. Before 3.9, a restarted server asks the others to call it back at that address.
name=$(sed -n "s/^server\\.$(cat myid)=\\([^:]*[a-zA-Z][^:]*\\):.*/\\1/p" zoo.cfg)
case "$version $(getent ahostsv4 "$name" | head -n 1)" in
  3.[5-8].*" 127."*) [ "$name" = localhost ] || ${remedy} ;;
esac`
}

const FIXED_SETTINGS = `install -d -m 755 /etc/zookeeper
install -m 644 zoo.cfg /etc/zookeeper/zoo.cfg`

const RECONFIGURABLE_SETTINGS = `# The server owns these files. It moves the list of servers to a file of its own, which a second run must keep.
install -d -o zookeeper -m 755 /etc/zookeeper
if list=$(grep -s '^dynamicConfigFile=' /etc/zookeeper/zoo.cfg); then
  if ! grep -q '^server\\..*;' zoo.cfg && grep -qs '^server\\..*;' "\${list#*=}"; then
    fail "the list of servers in \${list#*=} has plain client ports, which zoo.cfg cannot close: move the clusters to a new ensemble"
  fi
  settings=$(grep -Ev '^[[:space:]]*(server\\.|group\\.|weight\\.|dynamicConfigFile)' zoo.cfg)
  printf '%s\\n' "$settings" "$list" >/etc/zookeeper/zoo.cfg
  echo "The list of servers stays as it is. To change it, use 'conclave zk reconfig'."
else
  install -o zookeeper -m 644 zoo.cfg /etc/zookeeper/zoo.cfg
fi`

const START = `install -m 644 run-server.sh /etc/zookeeper/run-server.sh
printf '%s\\n' "$unit" >/etc/systemd/system/zookeeper.service
printf '%s\\n' "$classes" >/etc/zookeeper/class-path
systemctl daemon-reload
systemctl enable zookeeper

# The client port is at the end of this server's line, possibly with an address.
client=$(sed -n "s/^server\\.$(cat myid)=.*;//p" zoo.cfg)
case $client in
  *:*) host=\${client%:*} ;;
  *) host=127.0.0.1 ;;
esac
port=\${client##*:}
if [ -z "$client" ] && [ -e server.pem ]; then
  port=$(sed -n 's/^secureClientPort *= *//p' zoo.cfg)
  host=$(sed -n 's/^secureClientPortAddress *= *//p' zoo.cfg)
fi
ask() {
  if [ -n "$client" ]; then
    timeout 30 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf srvr >&3 && cat <&3' "$host" "$port"
  else
    # The server accepts its own certificate from a client.
    printf srvr | timeout 30 openssl s_client -quiet -cert server.pem -connect "\${host:-127.0.0.1}:$port"
  fi
}
# Prints the role of the server, 'waiting' if it has no majority, or nothing if it does not answer.
role() {
  ask 2>/dev/null | sed -En 's/^Mode: (leader|follower|observer)$/\\1/p; s/.*not currently serving.*/waiting/p'
}
before=$(role)
# The restart of the previous server may have begun an election. Wait for its end, to learn whether this server is a member.
for _ in $(seq 20); do
  [ "$before" = waiting ] || break
  sleep 1
  before=$(role)
done
# A server that changes to TLS cannot join the others until they change, too.
[ "$old_quorum" = "$new_quorum" ] || before=
# ZooKeeper reads a key store twice, for the key and for the certificate. So the files change only while it is stopped.
stores | while read -r store; do
  [ -e "$store.new" ] || continue
  systemctl stop zookeeper
  mv -f "$store.new" "$store"
done
systemctl restart zookeeper
if [ -z "$port" ]; then
  echo "The server has no plain client port, so check it yourself: conclave doctor"
  exit
fi

# A server with much data needs a long time to load it and to catch up.
deadline=$(($(date +%s) + \${WAIT_SECONDS:-120}))
while :; do
  now=$(role)
  # The first server of an ensemble has no majority. But a member must be back before the next one restarts.
  if [ "$now" = waiting ] && [ "\${before:-waiting}" = waiting ]; then
    echo "ZooKeeper $version runs. It serves as soon as a majority with data runs, or all servers of a new ensemble: check this with 'conclave doctor'."
    exit
  elif [ "\${now:-waiting}" != waiting ]; then
    echo "ZooKeeper $version runs as $now."
    exit
  fi
  [ "$(date +%s)" -lt "$deadline" ] || break
  sleep 1
done
journalctl --no-pager -n 30 -u zookeeper >&2 || :
[ -z "$now" ] || fail "the server has not joined the others again: do not restart another one, and see its log above"
fail "the server does not answer on port $port: see its log above"`

/** A shell script that installs a server from the files beside it, and checks that the server runs. */
export function installScript(canReconfigure: boolean): string {
  return `#!/bin/sh
# Installs and starts this server on Debian or Ubuntu. Run it as root on its machine. Run it again after a change.
set -eu
cd "$(dirname "$0")"

fail() {
  echo "install.sh: $1" >&2
  exit 1
}

${CHOOSE_RELEASE}
${VERSION}

${MEMORY}

${ownAddress(canReconfigure)}

${DATA}

${SASL}
${TLS}
${canReconfigure ? RECONFIGURABLE_SETTINGS : FIXED_SETTINGS}

${START}
`
}
