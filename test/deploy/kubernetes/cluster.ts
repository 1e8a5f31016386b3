import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { folderOf } from '../../../scripts/programs.mjs'
import { ApiServer, type Namespace } from '../support/api-server.ts'
import { shell } from '../support/guides.ts'
import * as settings from './settings.ts'

const { CONTROL_ADDRESS, NODES } = settings
const BOOT = fileURLToPath(new URL('node.sh', import.meta.url))
const NAMESPACES = ['--net', '--mount', '--uts', '--ipc', '--pid', '--mount-proc', '--fork', '--kill-child']
/** Enough for all installations of a run, because no volume is reused. */
const VOLUMES_PER_NODE = 20

export const PATIENCE = { everyMs: 1_000, timeoutMs: 900_000 }

/** Three real nodes and their control plane. It takes over the network namespace of this process, which must be new. */
export class KubernetesCluster implements AsyncDisposable {
  readonly #server = new ApiServer(CONTROL_ADDRESS)
  readonly #folder = new TemporaryFolder()
  readonly #processes: TestProcess[] = []
  #admin!: Namespace

  async start(): Promise<void> {
    if (JSON.parse(await shell('ip -json link')).length > 1) throw new Error('run `npm run test:kubernetes`')
    await shell(`ip link set lo up; ip link add switch up type bridge
      ip address add ${CONTROL_ADDRESS}/24 dev switch; ip route add 10.96.0.0/16 dev switch
      cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/all/send_redirects conf/switch/send_redirects`)
    await this.#server.start()
    this.#admin = await this.#server.namespace('admin')
    const { kubeconfig } = this.#server
    const common = ['--kubeconfig', kubeconfig, '--leader-elect=false', '--secure-port=0']
    this.#run('kube-scheduler', common)
    this.#run('kube-controller-manager', [...common, `--flex-volume-plugin-dir=${this.#folder.path}/plugins`])
    this.#run('coredns', ['-conf', this.#write('Corefile', settings.corefileOf(kubeconfig))])
    await Promise.all(NODES.map(node => this.#boot(node)))
    const names = NODES.map(({ name }) => `node/${name}`).join(' ')
    await eventually(() => this.#admin.run(`kubectl wait ${names} --for=condition=Ready`), PATIENCE)
    // This lets the test's own clients reach Services.
    const proxy = this.#write('kube-proxy.json', settings.kubeProxyOf(kubeconfig))
    this.#run('kube-proxy', ['--config', proxy, '--hostname-override', NODES[0]!.name])
    await this.#addClass(
      'standard',
      NODES.flatMap(({ name }) => Array<string>(VOLUMES_PER_NODE).fill(name)),
    )
  }

  namespace(name: string): Promise<Namespace> {
    return this.#server.namespace(name)
  }

  /** Adds the class `nfs`, whose volumes are folders that all nodes see. */
  addSharedClass(): Promise<void> {
    return this.#addClass('nfs', [undefined, undefined])
  }

  /** The end of each component's log, for the message of a failure. */
  async logs(): Promise<string> {
    const own = this.#processes.map(({ name, stderr }) => `--- ${name}\n${stderr.slice(-1_000)}\n`)
    return own.join('') + (await shell('tail -n 8 node-*/log/*.log', { cwd: this.#folder.path }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map(each => each.kill()))
    await this.#server[Symbol.asyncDispose]()
    await this.#folder.remove()
  }

  async #boot({ name, address, pods }: (typeof NODES)[number]): Promise<void> {
    const folder = join(this.#folder.path, name)
    const plugins = join(folderOf('containers'), 'usr/lib/cni')
    this.#write(`${name}/containerd.toml`, settings.containerdOf(folder, plugins))
    this.#write(`${name}/cni/pods.conflist`, settings.podNetworkOf(pods))
    this.#write(`${name}/kubelet.json`, settings.KUBELET)
    this.#write(`${name}/kube-proxy.json`, settings.kubeProxyOf(this.#server.kubeconfig))
    const node = this.#run('unshare', [...NAMESPACES, BOOT, folder, name, address])
    const printed = async (text: string): Promise<void> => {
      await eventually(() => !node.isRunning || node.stdout.includes(text), PATIENCE)
      if (!node.isRunning) throw new Error(`${name} has ended: ${node.stderr}`)
    }
    await printed('waits for its cable')
    await shell(`ip link add ${name} master switch up type veth peer name cable netns ${node.pid}
      ip route add ${pods} via ${address}`)
    await printed('has started')
  }

  /** A volume with a node is `ReadWriteOnce`, and belongs to root like a new disk. */
  async #addClass(name: string, nodes: readonly (string | undefined)[]): Promise<void> {
    const volumes = nodes.map((node, i) => {
      const path = join(this.#folder.path, 'volumes', `${name}-${i}`)
      mkdirSync(path, { recursive: true })
      const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }]
      const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } }
      const source =
        node === undefined
          ? { accessModes: ['ReadWriteMany'], hostPath: { path } }
          : { accessModes: ['ReadWriteOnce'], local: { path }, nodeAffinity }
      const spec = { storageClassName: name, capacity: { storage: '100Gi' }, ...source }
      return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: `${name}-${i}` }, spec }
    })
    if (nodes.includes(undefined)) await shell(`chown 1000 volumes/${name}-*`, { cwd: this.#folder.path })
    const annotations = { 'storageclass.kubernetes.io/is-default-class': String(name === 'standard') }
    const storageClass = {
      ...{ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name, annotations } },
      ...{ provisioner: 'kubernetes.io/no-provisioner', volumeBindingMode: 'WaitForFirstConsumer' },
    }
    await this.#admin.create([storageClass, ...volumes])
  }

  #run(command: string, args: readonly string[]): TestProcess {
    const started = new TestProcess(command, args, { env: { KUBECONFIG: this.#server.kubeconfig } })
    this.#processes.push(started)
    return started
  }

  #write(name: string, content: string | object): string {
    const path = join(this.#folder.path, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
    return path
  }
}
