import { ZooKeeper } from '@conclave/client'
import { nodeClock, orAborted, sleep, type Endpoint } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import type { DiscoveryControls, DiscoveryView } from '@conclave/gateway'
import { EmbeddedEngine } from '@conclave/launcher'
import type { LessonFolders } from '../lesson-folders.ts'
import { SceneLesson, type LessonScene } from '../scene-lesson.ts'
import { ListClient, RegistryClient, RequestLog, type Client } from './clients.ts'
import { InstanceProcess } from './instance-process.ts'

const SERVICE = 'shop'
const IDS = ['A', 'B', 'C', 'D', 'E', 'F']
const FIRST_INSTANCES = 3
/** The pause between two requests. A viewer can follow this rate. */
const REQUEST_MS = 200

/**
 * Two clients call a service whose instances die and join. One client has a static list of addresses, and the other follows
 * the registry. The lesson starts and stops its own server.
 */
export class DiscoveryLesson extends SceneLesson<DiscoveryView, Scene> implements DiscoveryControls {
  protected createScene(onChange: () => void): Scene {
    return new Scene(onChange)
  }

  kill(): boolean {
    return this.scene?.kill() ?? false
  }

  add(): boolean {
    return this.scene?.add() ?? false
  }
}

class Scene implements LessonScene<DiscoveryView> {
  readonly #onChange: () => void
  readonly #instances: InstanceProcess[] = []
  readonly #logs = { list: new RequestLog(), registry: new RequestLog() }
  /** Set while the clients send requests. */
  #running: { readonly server: Endpoint; readonly list: Client; readonly registry: Client } | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  get view(): DiscoveryView {
    return {
      instances: this.#instances.map(({ id, state }) => ({ id, state })),
      canAdd: this.#running !== undefined && this.#instances.length < IDS.length,
      list: this.#logs.list.viewOf(this.#running?.list),
      registry: this.#logs.registry.viewOf(this.#running?.registry),
    }
  }

  async play(folders: LessonFolders, signal: AbortSignal): Promise<void> {
    await using folder = await folders.create()
    const engine = new EmbeddedEngine(folder.path)
    try {
      const [server] = await engine.resolve(signal)
      const starts = Array.from({ length: FIRST_INSTANCES }, async () => {
        const { id, url } = this.#start(server!)
        return { id, url: await url }
      })
      const list = new ListClient(await orAborted(Promise.all(starts), signal))
      await using zk = await ZooKeeper.connect({ resolve: () => Promise.resolve([server!]) }, { signal })
      const registry = new RegistryClient(new ServiceRegistry(zk, '/services'), SERVICE)
      await using provider = registry.provider
      await provider.start({ signal })
      this.#running = { server: server!, list, registry }
      for (;;) {
        const [first, second] = await Promise.all([list.send(signal), registry.send(signal)])
        this.#logs.list.add(first)
        this.#logs.registry.add(second)
        this.#onChange()
        await sleep(nodeClock, REQUEST_MS, signal)
      }
    } finally {
      this.#running = undefined
      await Promise.all(this.#instances.map(instance => instance.kill()))
      await engine.stop()
    }
  }

  kill(): boolean {
    const living = this.#instances.filter(({ state }) => state === 'up')
    if (this.#running === undefined || living.length < 2) return false
    void living[0]!.kill()
    return true
  }

  add(): boolean {
    if (!this.view.canAdd) return false
    this.#start(this.#running!.server)
    return true
  }

  #start(server: Endpoint): InstanceProcess {
    const id = IDS[this.#instances.length]!
    const instance = new InstanceProcess({ server, serviceName: SERVICE, id }, this.#onChange)
    this.#instances.push(instance)
    this.#onChange()
    return instance
  }
}
