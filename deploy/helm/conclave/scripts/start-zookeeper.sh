#!/bin/bash
# Starts the server of this pod. The arguments are options of Java.
set -euo pipefail

# Pods are numbered from 0, and servers from 1.
echo $((${POD_NAME##*-} + 1)) >/data/myid

# ZooKeeper reads a key and its certificate from one file, and the key only as PKCS #8.
umask 077
for name in server quorum; do
  openssl pkcs8 -topk8 -nocrypt -in "/etc/zookeeper/$name/tls.key" -out "/tmp/$name.pem"
  cat "/etc/zookeeper/$name/tls.crt" >>"/tmp/$name.pem"
done
umask 007

exec bash /etc/zookeeper/config/run-server.sh java "$@" org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/config/zoo.cfg
