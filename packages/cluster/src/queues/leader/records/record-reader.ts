import { setMaxListeners } from 'node:events'
import type { ZooKeeper } from '@conclave/client'
import { orAborted } from '@conclave/core'
import { ignoring } from '../../../base/znodes/ignoring.ts'
import { readAhead } from '../../../base/znodes/in-parallel.ts'
import type { QueueLayout } from '../../../base/znodes/layout.ts'
import type { Znode } from '../../../base/znodes/requests.ts'
import { untilAnswered } from '../../../base/znodes/until-answered.ts'
import { partsOf } from './split-records.ts'

export type Listing = Awaited<ReturnType<ZooKeeper['getChildren']>>

/** The servers, or a backup. Each method throws like that of a client. */
export type Znodes = Pick<ZooKeeper, 'getData' | 'getChildren' | 'exists'>

/** Reads the records of the queues. Each read is repeated until a server answers. */
export class RecordReader {
  readonly layout: QueueLayout
  readonly #zk: ZooKeeper | undefined
  readonly #znodes: Znodes
  /** Each read in flight listens to it. */
  readonly #signal: AbortSignal

  /** Without a client, pass the `znodes` of a backup. */
  constructor(
    zk: ZooKeeper | undefined,
    layout: QueueLayout,
    signal: AbortSignal | undefined,
    znodes: Znodes = zk!,
  ) {
    this.#znodes = znodes
    this.#zk = zk
    this.layout = layout
    this.#signal = AbortSignal.any(signal === undefined ? [] : [signal])
    setMaxListeners(0, this.#signal)
  }

  /** Resolves to `undefined` if the znode is gone, or one of its parts. */
  async read(path: string): Promise<Znode | undefined> {
    const znode = await this.#ask(() => this.#znodes.getData(path))
    const names = znode && partsOf(znode.data, path)
    if (names === undefined) return znode
    const read = await Promise.all(
      names.map(name => this.#ask(() => this.#znodes.getData(this.layout.page(name)))),
    )
    const parts = read.flatMap(part => part?.data ?? [])
    return parts.length < names.length ? undefined : { ...znode!, data: Buffer.concat(parts) }
  }

  /** Yields each path with its read, while the next reads are in flight. */
  readAhead(paths: readonly string[], ahead: number): Generator<[string, Promise<Znode | undefined>]> {
    return readAhead(paths, ahead, path => this.read(path))
  }

  /** Resolves to `undefined` if the znode is gone. */
  list(path: string): Promise<Listing | undefined> {
    return this.#ask(() => this.#znodes.getChildren(path))
  }

  async czxidOf(path: string): Promise<bigint | undefined> {
    return (await this.#ask(() => this.#znodes.exists(path)))?.czxid
  }

  async #ask<T>(read: () => Promise<T>): Promise<T | undefined> {
    const answer =
      this.#zk === undefined ? orAborted(read(), this.#signal) : untilAnswered(this.#zk, read, this.#signal)
    return answer.catch(ignoring('NO_NODE'))
  }
}
