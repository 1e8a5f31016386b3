import { MachineRunner, messageOf, shuffle } from '@conclave/core'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { UnusedValues, keyOf } from '../store/unused-values.ts'
import { CopiesMachine, type CopiesEffect, type CopiesEvent } from './copies-machine.ts'
import type { FolderMarks } from './folder-marks.ts'
import type { StoredValues } from './stored-values.ts'
import type { ValueClient } from './value-client.ts'
import { splitName, type ValueFile, type ValueFiles } from './value-files.ts'
import { watchNodes } from './value-nodes.ts'
import type { ValueHolder } from './value-reference.ts'
import type { ValueStore } from './value-store.ts'

export interface CopyKeeperOptions extends ClusterSource {
  readonly files: ValueFiles
  readonly marks: FolderMarks
  readonly client: ValueClient
  readonly store: ValueStore | undefined
  readonly storedValues?: StoredValues | undefined
  readonly self: () => ValueHolder
  /** Asks the leader which of these owners of values the queues no longer know. */
  readonly unusedOwners?: ((owners: readonly string[]) => Promise<readonly string[]>) | undefined
}

const NOTHING: CopiesEvent = { type: 'listed', values: [], nodeIds: [] }

/** The event that stands for each effect's failure. */
const FAILED: Readonly<Record<CopiesEffect['type'], CopiesEvent>> = {
  list: { type: 'unlisted' },
  ask: { type: 'answered', values: [] },
  copy: { type: 'copied', nodeId: undefined },
}

/** Maintains a host's values: removes the values of old jobs and tasks, and replicates values that neither the store nor another host has. */
export class CopyKeeper {
  readonly #options: CopyKeeperOptions
  readonly #runner: MachineRunner<CopiesEvent, CopiesEffect>
  readonly #unusedFiles: UnusedValues<ValueFile>
  readonly #unusedOwners = async (owners: readonly string[]): Promise<readonly string[]> =>
    (await this.#options.unusedOwners?.(owners)) ?? []
  readonly #onChange = (): void => this.#runner.step({ type: 'changed' })
  /** One node of each other host, by its membership. */
  #others: ReadonlyMap<string, ValueHolder> = new Map()
  #isClosed = false

  constructor(options: CopyKeeperOptions) {
    this.#options = options
    this.#unusedFiles = new UnusedValues({
      ...options,
      unusedOwners: this.#unusedOwners,
      readTail: file => options.files.readTail(file),
    })
    this.#runner = new MachineRunner(new CopiesMachine(), options.zk.platform.clock, {
      run: effect => void this.#perform(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  start(): void {
    this.#runner.step({ type: 'woke' })
  }

  /** Checks the copies of these values again. */
  doubt(values: readonly string[]): void {
    this.#runner.step({ type: 'doubted', values })
  }

  close(): void {
    this.#isClosed = true
    this.#runner.close()
  }

  async #perform(effect: CopiesEffect): Promise<void> {
    let event = FAILED[effect.type]
    try {
      event = await this.#resultOf(effect)
    } catch (error) {
      const reason = messageOf(error)
      if (!this.#isClosed)
        this.#options.logger.log('warn', 'large values of this host are not looked after', { reason })
    }
    this.#runner.step(event)
  }

  async #resultOf(effect: CopiesEffect): Promise<CopiesEvent> {
    switch (effect.type) {
      case 'list':
        return this.#list()
      case 'ask': {
        const place = this.#others.get(effect.nodeId)!
        return { type: 'answered', values: (await this.#options.client.find(place, effect.values)) ?? [] }
      }
      case 'copy':
        return { type: 'copied', nodeId: await this.#copy(effect.value) }
    }
  }

  async #list(): Promise<CopiesEvent> {
    const { zk, layout, files, client, store, storedValues, self } = this.#options
    if (store === undefined) await watchNodes(zk, layout, this.#onChange)
    const [foreign] = await Promise.all([this.#sweepFiles(), client.serverCopies.sweep(this.#unusedOwners)])
    if (store !== undefined) return NOTHING
    const names = await (storedValues?.onlyOnDisks(files, { uploads: true, except: foreign }) ??
      files.names())
    const values = names.filter(name => !foreign.has(name))
    if (values.length === 0) return NOTHING
    const { nodeId } = self()
    const disk = client.diskOf(self())
    const nodes = (await client.nodes()).toSorted((a, b) => (a.place.nodeId < b.place.nodeId ? 1 : -1))
    // The nodes of a host share its values. The node with the lowest id maintains the values.
    if (nodes.some(({ place }) => client.diskOf(place) === disk && place.nodeId < nodeId)) return NOTHING
    const firstNodes = new Map(
      nodes.filter(node => !node.isDrained).map(node => [client.diskOf(node.place), node]),
    )
    firstNodes.delete(disk)
    this.#others = new Map([...firstNodes.values()].map(({ membership, place }) => [membership, place]))
    return { type: 'listed', values, nodeIds: [...this.#others.keys()] }
  }

  /**
   * Removes unused files. Resolves to the names of those that stay, because a copy or the original of the cluster may
   * need them.
   */
  async #sweepFiles(): Promise<ReadonlySet<string>> {
    const { files, marks, store } = this.#options
    const listed = await files.files()
    if (listed.length === 0) return new Set()
    const verdict = await this.#unusedFiles.among(listed)
    const foreign = await marks.neededByOthers(verdict.unused, () => files.files())
    const unused = verdict.unused.filter(file => !foreign.has(file))
    await files.sweep({ ...verdict, unused }, async key => store?.delete(key))
    return new Set(Array.from(foreign, keyOf))
  }

  /** Returns the node that has the copy now. */
  async #copy(value: string): Promise<string | undefined> {
    const { zk, files, client, logger } = this.#options
    const { jobId, hash } = splitName(value)
    for (const [membership, place] of shuffle(zk.platform.random, [...this.#others])) {
      if ((await client.write(place, jobId, files.chunks(jobId, hash))) === undefined) continue
      logger.log('info', 'a large value had only one copy, and has two now', { jobId, nodeId: place.nodeId })
      return membership
    }
    return undefined
  }
}
