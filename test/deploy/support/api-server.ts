import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { eventually, freePort, TemporaryFolder, TestProcess } from '@conclave/testing'
import { program } from '../../support/programs.ts'
import { shell } from './guides.ts'

/** The kinds of KEDA and of the Prometheus Operator. */
const CUSTOM_KINDS = [
  ['keda.sh', 'v1alpha1', 'ScaledObject'],
  ['monitoring.coreos.com', 'v1', 'PodMonitor'],
  ['monitoring.coreos.com', 'v1', 'PrometheusRule'],
] as const

/** A real `kube-apiserver` with its etcd. It starts no kubelet. */
export class ApiServer implements AsyncDisposable {
  readonly #folder = new TemporaryFolder()
  readonly #token = randomUUID()
  readonly #processes: TestProcess[] = []
  readonly #address: string
  #port = 0

  constructor(address = '127.0.0.1') {
    this.#address = address
  }

  /** The file with an administrator's access. */
  get kubeconfig(): string {
    return this.#path('default.config')
  }

  async start(): Promise<void> {
    const [clients, peers] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
    this.#port = await freePort()
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const key = this.#write('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })))
    this.#run('etcd', {
      'data-dir': this.#path('etcd'),
      'listen-client-urls': clients,
      'advertise-client-urls': clients,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
    })
    await eventually(async () => (await fetch(`${clients}/health`)).ok, { everyMs: 100 })
    const server = this.#run('kube-apiserver', {
      'etcd-servers': clients,
      'bind-address': this.#address,
      'advertise-address': this.#address,
      'kubelet-preferred-address-types': 'InternalIP',
      'endpoint-reconciler-type': 'none',
      'secure-port': this.#port,
      'cert-dir': this.#path('certificates'),
      'token-auth-file': this.#write('tokens.csv', `${this.#token},admin,admin,system:masters\n`),
      'anonymous-auth': false,
      'service-account-issuer': 'https://127.0.0.1',
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.96.0.0/16',
      // Only a controller would create the default account of a namespace.
      'disable-admission-plugins': 'ServiceAccount',
    })
    const admin = this.#in('default')
    const waiting = { everyMs: 1_000, timeoutMs: 240_000 }
    await eventually(() => !server.isRunning || admin.run('kubectl get --raw /readyz'), waiting)
    if (!server.isRunning) throw new Error(server.stderr)
    await admin.create(CUSTOM_KINDS.map(definitionOf))
    await admin.run('kubectl wait --for=condition=Established --timeout=120s crd --all')
  }

  /** Starts the controllers that create pods, count quotas and scale. They open no port. */
  startControllers(): TestProcess {
    return this.#run('kube-controller-manager', {
      kubeconfig: this.kubeconfig,
      controllers:
        'deployment,replicaset,statefulset,job,resourcequota,horizontalpodautoscaling,garbagecollector',
      'secure-port': 0,
      'leader-elect': false,
      'horizontal-pod-autoscaler-sync-period': '1s',
    })
  }

  /** Creates a namespace that admits only pods of the standard `restricted`. */
  async namespace(name: string): Promise<Namespace> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    const namespace = this.#in(name)
    await namespace.create([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } }])
    return namespace
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map(each => each.kill()))
    await this.#folder.remove()
  }

  #in(namespace: string): Namespace {
    const cluster = {
      server: `https://${this.#address}:${this.#port}`,
      'certificate-authority': this.#path('certificates/apiserver.crt'),
    }
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace } }],
      'current-context': 'test',
    }
    return new Namespace({
      HOME: this.#folder.path,
      KUBECONFIG: this.#write(`${namespace}.config`, JSON.stringify(config)),
      PATH: `${dirname(program('kubernetes', 'helm'))}:${process.env['PATH']}`,
    })
  }

  #run(command: string, flags: Record<string, unknown>): TestProcess {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${String(value)}`)
    const started = new TestProcess(program('kubernetes', command), args)
    this.#processes.push(started)
    return started
  }

  #path(name: string): string {
    return join(this.#folder.path, name)
  }

  #write(name: string, text: string): string {
    writeFileSync(this.#path(name), text, { mode: 0o600 })
    return this.#path(name)
  }
}

/** `helm` and `kubectl` in one namespace. */
export class Namespace {
  readonly #env: Record<string, string>

  constructor(env: Record<string, string>) {
    this.#env = env
  }

  run(script: string, input = ''): Promise<string> {
    return shell(script, { env: this.#env, input })
  }

  create(items: readonly object[], flags = ''): Promise<string> {
    return this.run(`kubectl create -f - ${flags}`, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
  }

  /** Returns the objects of these kinds by `Kind/name`. */
  async objects(kinds: string) {
    const { items } = JSON.parse(await this.run(`kubectl get ${kinds} -o json`))
    return Object.fromEntries(items.map(item => [`${item.kind}/${item.metadata.name}`, item]))
  }
}

function definitionOf([group, version, kind]: (typeof CUSTOM_KINDS)[number]): object {
  const plural = `${kind.toLowerCase()}s`
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: version, served: true, storage: true, schema }],
    },
  }
}
