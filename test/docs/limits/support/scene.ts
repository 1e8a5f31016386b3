import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Cluster, Queue, QueueStats } from '@conclave/cluster'
import { eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect } from 'vitest'

export const MIB = 1024 * 1024
/** `npm run test:stress -- limits` uses the real limits. Otherwise the queues have a small `maxBytes`. */
export const IS_FULL_SIZE = process.env['CONCLAVE_FULL_SIZE'] !== undefined
export const SCALE = IS_FULL_SIZE ? 1 : 1 / 32
export const MAX_BYTES = SCALE * 256 * MIB
export const PATIENCE = { timeoutMs: IS_FULL_SIZE ? 1_800_000 : 200_000, everyMs: IS_FULL_SIZE ? 1_000 : 100 }

/** `name` is relative to the folder of the tests. */
export const pathOf = (name: string): string => fileURLToPath(new URL(`../${name}`, import.meta.url))
export const noise = (bytes: number): string => randomBytes(bytes).toString('base64').slice(0, bytes)

/** Returns a text of this size in UTF-8, whose characters have three bytes and no pattern. */
export function kanji(bytes: number): string {
  const codes = new Uint16Array(new Uint8Array(randomBytes(2 * Math.floor(bytes / 3))).buffer)
  const units = codes.map(code => 0x4e00 + (code % 0x5000))
  return Buffer.from(units.buffer).toString('utf16le') + 'x'.repeat(bytes % 3)
}

export function* times<T>(count: number, make: (index: number) => T): Generator<T> {
  for (let index = 0; index < count; index++) yield make(index)
}

export function until(queue: Queue, isReached: (stats: QueueStats) => boolean): Promise<QueueStats> {
  const check = async (): Promise<QueueStats> => {
    const stats = await queue.stats()
    if (!isReached(stats)) throw new Error(JSON.stringify({ ...stats, tasks: undefined }))
    return stats
  }
  return eventually(check, { what: `the queue ${queue.name}`, ...PATIENCE })
}

/** A cluster with one node in a process of its own. */
export class Scene implements AsyncDisposable {
  readonly #nodes: TestProcess[] = []
  readonly #folder = new TemporaryFolder()
  readonly #connect: string
  readonly name = `limits-${randomBytes(4).toString('hex')}`
  cluster!: Cluster

  private constructor(connect: string) {
    this.#connect = connect
  }

  static async start(connect: string, { hasNode = true } = {}): Promise<Scene> {
    const scene = new Scene(connect)
    scene.cluster = await connectCluster({ connect, cluster: scene.name, sessionTimeoutMs: 40_000 })
    if (hasNode) await scene.replaceNode()
    return scene
  }

  /** The next leader must load everything. */
  async replaceNode(): Promise<void> {
    await this.#endNode()
    const options = {
      tasks: new URL('tasks.js', import.meta.url).href,
      slots: 8,
      threads: 1,
      sessionTimeoutMs: 40_000,
      valuesFolder: this.#folder.path,
    }
    const args = [pathOf('../../cluster/support/node.js'), this.#connect, this.name, JSON.stringify(options)]
    this.#nodes.push(new TestProcess(process.execPath, args))
    const node = this.#nodes.at(-1)!
    const leads = async (): Promise<boolean> => (await this.cluster.status()).leader?.pid === node.pid
    await eventually(async () => !node.isRunning || (await leads()), PATIENCE)
    expect(node.isRunning, node.stderr).toBe(true)
  }

  async queue(name: string): Promise<Queue> {
    const queue = this.cluster.queue(name, { waitMs: 300_000 })
    if (!IS_FULL_SIZE) await queue.configure({ maxBytes: MAX_BYTES })
    return queue
  }

  async #endNode(): Promise<void> {
    const node = this.#nodes.at(-1)
    if (node === undefined) return
    expect(node.isRunning, node.stderr).toBe(true)
    if (IS_FULL_SIZE) {
      const kib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1])
      process.stderr.write(`peak memory of a leader: ${Math.round(kib / 1_024)} MiB\n${node.stderr}`)
    }
    await node.terminate(60_000)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#endNode()
    // The heap of a server is for one cluster.
    if (IS_FULL_SIZE) await this.cluster.zk.deleteRecursive(`/conclave/${this.name}`)
    await this.cluster.close()
    await this.#folder.remove()
  }
}
