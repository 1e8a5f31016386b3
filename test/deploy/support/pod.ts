import { randomUUID } from 'node:crypto'
import { chownSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestProcess } from '@conclave/testing'
import type { Mount, Program, Sandboxes } from './sandboxes.ts'

/** What a pod needs besides its specification. */
type Extras = Partial<Pick<Program, 'mounts' | 'hasOwnPids'>>

/** Does with one pod of a workload what a kubelet would do. `objects` are those of the API server, by `Kind/name`. */
export class Pod {
  readonly name: string
  process!: TestProcess
  readonly #sandboxes: Sandboxes
  readonly #spec
  readonly #objects
  readonly #extras: Extras
  readonly #volumes = new Map<string, string>()

  constructor(sandboxes: Sandboxes, objects, workload: string, name: string, extras: Extras = {}) {
    const { template, volumeClaimTemplates = [] } = objects[workload].spec
    this.name = name
    this.#sandboxes = sandboxes
    this.#spec = template.spec
    this.#objects = objects
    this.#extras = extras
    for (const { metadata } of volumeClaimTemplates)
      this.#volumes.set(metadata.name, sandboxes.volume(`${metadata.name}-${name}`))
    for (const { name: volume, persistentVolumeClaim } of this.#spec.volumes)
      this.#volumes.set(volume, sandboxes.volume(persistentVolumeClaim?.claimName ?? randomUUID()))
    this.updateFiles(objects)
  }

  /** Writes the files of its Secrets and ConfigMaps. */
  updateFiles(objects): void {
    for (const { name, secret, configMap, projected } of this.#spec.volumes) {
      for (const { secret: part } of projected?.sources ?? [])
        for (const { key, path } of part.items)
          writeFileSync(
            join(this.#volumes.get(name)!, path),
            objects[`Secret/${part.name}`].data[key],
            'base64',
          )
      const source = secret ? `Secret/${secret.secretName}` : configMap && `ConfigMap/${configMap.name}`
      for (const [key, text] of Object.entries<string>(source ? objects[source].data : {})) {
        const file = join(this.#volumes.get(name)!, key)
        writeFileSync(file, text, {
          encoding: secret ? 'base64' : 'utf8',
          mode: (secret ?? configMap).defaultMode,
        })
        chownSync(file, 0, this.#spec.securityContext.fsGroup)
      }
    }
  }

  /** Resolves when the init containers have succeeded, and the container has started. */
  async start(): Promise<this> {
    for (const container of this.#spec.initContainers ?? []) {
      const init = this.#run(container)
      if ((await init.ended).code !== 0) throw new Error(`${this.name} cannot start: ${init.stderr}`)
    }
    this.process = this.#run(this.#spec.containers[0])
    return this
  }

  /** Runs a command as `kubectl exec` does. */
  async exec(command: readonly string[]): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const started = this.#run({ ...this.#spec.containers[0], command, args: [] })
    const { code } = await started.ended
    return { code, stdout: started.stdout, stderr: started.stderr }
  }

  async passes(kind: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    const { ports, [kind]: probe } = this.#spec.containers[0]
    if (probe.exec) return (await this.exec(probe.exec.command)).code === 0
    const { port, path, scheme } = probe.httpGet ?? probe.tcpSocket
    const address = [
      this.#sandboxes.addressOf(this.name),
      ports.find(({ name }) => name === port).containerPort,
    ]
    if (probe.tcpSocket)
      return (await this.exec(['bash', '-c', `: <>/dev/tcp/${address.join('/')}`])).code === 0
    // A kubelet does not verify certificates either.
    const url = `${scheme.toLowerCase()}://${address.join(':')}${path}`
    return (await this.#sandboxes.request(this.name, url, '--insecure')).status === 200
  }

  #run({ image, command, args = [], env: variables, envFrom = [], volumeMounts }): TestProcess {
    const fields = {
      'metadata.name': this.name,
      'spec.nodeName': 'laptop',
      'status.podIP': this.#sandboxes.addressOf(this.name),
    }
    const secretOf = ({ name }): Record<string, string> => this.#objects[`Secret/${name}`].data
    const valueOf = ({ fieldRef, secretKeyRef }): string =>
      fieldRef ? fields[fieldRef.fieldPath] : atob(secretOf(secretKeyRef)[secretKeyRef.key]!)
    const env = Object.fromEntries([
      ...envFrom.flatMap(({ secretRef }) =>
        Object.entries(secretOf(secretRef)).map(([name, data]) => [name, atob(data)]),
      ),
      ...variables.map(({ name, value, valueFrom }) => [name, value ?? valueOf(valueFrom)]),
    ])
    const mounts = volumeMounts.map(({ name, mountPath, readOnly }): Mount => ({
      source: this.#volumes.get(name)!,
      target: mountPath,
      isWritable: !readOnly,
    }))
    return this.#sandboxes.start(this.name, {
      image: image.startsWith('zookeeper:') ? 'zookeeper' : image.includes('/hub:') ? 'hub' : 'node',
      command: [...command, ...args].map(text =>
        text.replaceAll(/\$\((\w+)\)/g, (all, name) => env[name] ?? all),
      ),
      env,
      ...this.#extras,
      mounts: [...mounts, ...(this.#extras.mounts ?? [])],
    })
  }
}
