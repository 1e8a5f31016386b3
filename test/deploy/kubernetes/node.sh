#!/bin/bash
# The first process of a node, in new namespaces: `node.sh FOLDER NAME ADDRESS`. FOLDER has its disk and its settings.
set -eu
cd "$1"
hostname "$2"

# The kubelet would set kernel parameters and create cgroups, which belong to the whole machine.
for path in $(findmnt --submounts --noheadings --list --output TARGET /sys); do mount -o remount,bind,ro "$path"; done
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
# It exits if it cannot set these, so it gets private copies.
for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
  install -D -m 644 /dev/stdin "parameters/$name" <"/proc/sys/$name"
  mount --bind "parameters/$name" "/proc/sys/$name"
done
mount --bind /dev/null /dev/kmsg

mkdir -p lib log bin
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run
mount --make-rshared /
# Without root's privileges, runc tolerates the read-only cgroups.
printf '#!/bin/sh\nexec %s --rootless=true "$@"\n' "$(command -v runc)" >bin/runc
chmod +x bin/runc
PATH=$PWD/bin:$PATH

echo 'waits for its cable'
until ip link set cable up 2>/dev/null; do sleep 0.1; done
ip link set lo up
ip address add "$3/24" dev cable
ip route add default via "${3%.*}.1"
echo 1 >/proc/sys/net/ipv4/ip_forward

containerd --config containerd.toml &>log/containerd.log &
until ctr version &>/dev/null; do sleep 1; done
for archive in "$ARCHIVES"/*.tar; do ctr --namespace k8s.io images import "$archive"; done
kube-proxy --config kube-proxy.json --hostname-override "$2" &>log/kube-proxy.log &
kubelet --config kubelet.json --kubeconfig "$KUBECONFIG" --node-ip "$3" &>log/kubelet.log &
echo 'has started'
wait
