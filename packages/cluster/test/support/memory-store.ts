import { sleep, type Clock } from '@conclave/core'
import { ClusterStore, type ClusterStoreOptions } from '../../src/storage/store/cluster-store.ts'
import { HISTORY, MARKER } from '../../src/storage/store/object-names.ts'
import type { ObjectStore, OpenS3 } from '../../src/storage/store/object-store.ts'
import { settingAt } from '../../src/storage/store/setting-changes.ts'

export const MEMORY_URL = 's3://memory'

export interface MemoryRequest {
  readonly type: 'put' | 'get' | 'size' | 'delete' | 'list'
  /** Such as `pages/5-0`. A list names its folder. */
  readonly names: readonly string[]
}

/** A leader looks for rivals before most requests. A death at such a look leaves the same state as a death at the next request. */
export function isLookForRivals({ type, names: [name] }: MemoryRequest): boolean {
  return (type === 'get' && name === MARKER) || (type === 'list' && name === HISTORY)
}

/** `true`: the request has no effect. `'answer'`: it has its effect, and only the answer is lost. */
export type Failure = boolean | 'answer'

/** Buckets in memory, for virtual time. A late request still has its effect after its sender has given up or died. */
export class MemoryStore {
  /** By URL, with the cluster's id. */
  readonly objects = new Map<string, Uint8Array>()
  readonly requests: MemoryRequest[] = []
  fail: Failure | ((request: MemoryRequest) => Failure) = false
  delayMs: number | ((request: MemoryRequest) => number) = 0
  /** Whether later connections keep unused objects, as real clusters do. */
  keepsUnused = false
  readonly #clock: Clock

  /** Pass a clock that outlives the simulated processes. */
  constructor(clock: Clock) {
    this.#clock = clock
  }

  readonly open: OpenS3 = (url): ObjectStore => {
    const { objects } = this
    const list = (folder: string): Promise<string[]> =>
      this.#serve({ type: 'list', names: [folder] }, () =>
        [...objects.keys()].filter(key => key.startsWith(`${url}/${folder}/`)),
      )
    return {
      put: (name, data) =>
        this.#serve(
          { type: 'put', names: [name] },
          () => void objects.set(`${url}/${name}`, Buffer.from(data)),
        ),
      get: name => this.#serve({ type: 'get', names: [name] }, () => objects.get(`${url}/${name}`)),
      sizeOf: name =>
        this.#serve({ type: 'size', names: [name] }, () => objects.get(`${url}/${name}`)?.length),
      delete: names =>
        this.#serve({ type: 'delete', names }, () => names.forEach(name => objects.delete(`${url}/${name}`))),
      async *list(folder) {
        for (const key of await list(folder)) yield key.slice(url.length + 1)
      },
      close: () => {},
    }
  }

  /** Returns the access of one process. Pass it to `Leader` as `store`. */
  connect(options: ClusterStoreOptions): ClusterStore {
    return new ClusterStore({ ...options, openS3: this.open, deletesAtOnce: !this.keepsUnused })
  }

  /** Gives the cluster this store. */
  setUp(options: ClusterStoreOptions, url = MEMORY_URL): Promise<void> {
    const store = this.connect(options)
    return store.change(present => settingAt(store, url, present, {}))
  }

  /** The names of the pages, as a ledger has them. */
  pages(below = ''): string[] {
    return this.#namesIn('pages', below)
  }

  values(below = ''): string[] {
    return this.#namesIn('values', below)
  }

  lose(name: string): void {
    for (const key of this.#keysOf(name)) this.objects.delete(key)
  }

  damage(name: string): void {
    for (const key of this.#keysOf(name)) {
      const data = Buffer.from(this.objects.get(key)!)
      data[data.length >> 1]! ^= 1
      this.objects.set(key, data)
    }
  }

  #keysOf(name: string): string[] {
    return [...this.objects.keys()].filter(key => key.endsWith(`/${name}`))
  }

  #namesIn(folder: string, below: string): string[] {
    return [...this.objects.keys()]
      .filter(key => key.startsWith(below) && key.includes(`/${folder}/`))
      .map(key => key.slice(key.lastIndexOf(`/${folder}/`) + 1))
      .sort()
  }

  async #serve<T>(request: MemoryRequest, apply: () => T): Promise<T> {
    this.requests.push(request)
    const delayMs = typeof this.delayMs === 'number' ? this.delayMs : this.delayMs(request)
    const failure = typeof this.fail === 'function' ? this.fail(request) : this.fail
    if (delayMs > 0) await sleep(this.#clock, delayMs)
    const answer = failure === true ? undefined : apply()
    if (failure !== false) throw new Error('the store is down')
    return answer as T
  }
}
