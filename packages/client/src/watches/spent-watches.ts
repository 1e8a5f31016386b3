import { EventType, WatcherType, type Stat } from '@conclave/protocol'
import { NoWatcherError } from '../server-errors.ts'
import { changeZxidOf, ONE_SHOT_KINDS, type OneShotKind, type WatchRegistry } from './watch-registry.ts'
import type { Comparison, WatchedZnodes } from './watch-verifier.ts'

interface Pipeline {
  /** Rejects with `NoWatcherError` if the server has no such watch. */
  checkWatch(path: string, type: number): Promise<void>
  /** Does what an event of the server does. */
  deliver(path: string, eventType: number): void
}

const EVENTS = {
  data: EventType.nodeDataChanged,
  exist: EventType.nodeCreated,
  child: EventType.nodeChildrenChanged,
} as const

/** Fires the one-shot watches whose events the server has dropped. Their owners then read again, and get the change or the refusal. */
export class SpentWatches implements WatchedZnodes {
  readonly #watches: WatchRegistry
  readonly #pipeline: Pipeline

  constructor(watches: WatchRegistry, pipeline: Pipeline) {
    this.#watches = watches
    this.#pipeline = pipeline
  }

  paths(): Iterable<string> {
    return this.#watches.oneShotPaths()
  }

  /** Only a watch that is older than the read, and has outlived it, can have missed a change. */
  comparison(path: string): Comparison {
    const before = ONE_SHOT_KINDS.map(kind => ({ kind, watch: this.#watches.get(kind, path) }))
    return async found => {
      let hasFired = false
      for (const { kind, watch } of before) {
        if (watch === undefined) continue
        const type =
          found === 'forbidden'
            ? await this.#eventIfSpent(kind, path)
            : missedEvent(kind, watch.seenZxid, found)
        if (type === undefined || this.#watches.get(kind, path) !== watch) continue
        this.#pipeline.deliver(path, type)
        hasFired = true
      }
      return hasFired
    }
  }

  async #eventIfSpent(kind: OneShotKind, path: string): Promise<number | undefined> {
    try {
      if (kind === 'exist') return EVENTS.exist
      await this.#pipeline.checkWatch(path, kind === 'child' ? WatcherType.children : WatcherType.data)
      return undefined
    } catch (error) {
      if (error instanceof NoWatcherError) return EVENTS[kind]
      throw error
    }
  }
}

function missedEvent(
  kind: OneShotKind,
  seenZxid: bigint | undefined,
  found: Stat | null,
): number | undefined {
  if (found === null) return kind === 'exist' ? undefined : EventType.nodeDeleted
  return changeZxidOf(kind, found) === seenZxid ? undefined : EVENTS[kind]
}
