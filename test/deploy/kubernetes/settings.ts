// The settings of Kubernetes' components. None of them may change the machine.

/** The test's own network namespace runs the control plane, DNS and the clients, and routes between the nodes. */
export const CONTROL_ADDRESS = '10.9.0.1'
export const NODES = [1, 2, 3].map(number => ({
  name: `node-${number}`,
  address: `10.9.0.1${number}`,
  pods: `10.10.${number}.0/24`,
}))

export function containerdOf(folder: string, plugins: string): string {
  return `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/node:26-slim"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${plugins}"
conf_dir = "${folder}/cni"
`
}

export function podNetworkOf(subnet: string): object {
  const ipam = { type: 'host-local', subnet, routes: [{ dst: '0.0.0.0/0' }] }
  return { cniVersion: '1.0.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] }
}

export const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  ...{ cgroupsPerQOS: false, enforceNodeAllocatable: [], failCgroupV1: false, failSwapOn: false },
  ...{ makeIPTablesUtilChains: false, oomScoreAdj: 0, volumePluginDir: '/var/lib/volume-plugins' },
  // The nodes share the machine's disk, and cannot pull an image again.
  ...{ localStorageCapacityIsolation: false, imageGCHighThresholdPercent: 100 },
  evictionHard: { 'nodefs.available': '0%' },
  // Nothing outside the test's network namespace reaches a kubelet.
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  ...{ clusterDNS: [CONTROL_ADDRESS], clusterDomain: 'cluster.local', resolvConf: '' },
}

export function kubeProxyOf(kubeconfig: string): object {
  return {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    clientConnection: { kubeconfig },
    mode: 'nftables',
    oomScoreAdj: 0,
    // Zero leaves each kernel parameter alone.
    conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
  }
}

/** The times are kubeadm's defaults. */
export function corefileOf(kubeconfig: string): string {
  return `.:53 {
  bind ${CONTROL_ADDRESS}
  kubernetes cluster.local in-addr.arpa {
    kubeconfig ${kubeconfig}
    ttl 30
  }
  cache 30
}
`
}
