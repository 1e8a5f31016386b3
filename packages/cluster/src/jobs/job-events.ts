import { AsyncQueue, messageOf, type Network, type OptionNames } from '@conclave/core'
import { ClusterNodes, type ReachableNode } from '../base/members/cluster-nodes.ts'
import type { LinkSource } from '../base/secret/cluster-network.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { lastRecord } from './job-ending.ts'
import { ServiceLink } from '../base/link/service-link.ts'
import type { EventsAnswer, EventsQuestion, TaskEvent } from '../base/tasks/task-event.ts'
import { checkStrictly } from '../base/tasks/strict-options.ts'

export interface EventsOptions {
  /** Whether to wait for further events until the end of the job or of the queued task. Default `true`. */
  readonly follow?: boolean | undefined
  /** Aborts the reading, but not the work. */
  readonly signal?: AbortSignal | undefined
}

/** The read position in a node's events. */
interface Position {
  journal: string
  after: number
}

const START: Readonly<Position> = { journal: '', after: 0 }

/** Reads the events of one node. */
interface Reader extends Position {
  readonly link: ServiceLink
  isOpen: boolean
  /** Whether the node has sent all of its events since the end of the job. */
  isDone: boolean
}

interface Batch {
  readonly events: readonly TaskEvent[]
  /** Asks the node for its next events. So each node has at most one batch in this process. */
  readonly next: () => void
}

/** Effectively unbounded: the queue holds at most one batch per node. */
const MAX_BATCHES = 100_000

const OPTIONS: OptionNames<EventsOptions> = { follow: true, signal: true }

/** Yields the events of a job's tasks, read directly from the nodes. */
export function jobEvents(
  source: LinkSource,
  jobId: string,
  options: EventsOptions = {},
): AsyncGenerator<TaskEvent, void, undefined> {
  const untilOver = (signal: AbortSignal): Promise<unknown> =>
    lastRecord(source, jobId, signal).catch(ignoring('NO_NODE', 'JOB_NOT_FOUND'))
  return taskEvents(source, jobId, untilOver, options)
}

/** Yields the events that the nodes keep under this id. The signal of `untilOver` aborts when the reading ends. */
export async function* taskEvents(
  source: LinkSource,
  id: string,
  untilOver: (signal: AbortSignal) => Promise<unknown>,
  options: EventsOptions,
): AsyncGenerator<TaskEvent, void, undefined> {
  checkStrictly('events', options, OPTIONS)
  const { follow = true, signal } = options
  const ended = new AbortController()
  const reading = new JobReading(source, await source.network.open(), id)
  const stop = (): void => reading.batches.fail(signal!.reason)
  signal?.addEventListener('abort', stop)
  try {
    signal?.throwIfAborted()
    await reading.start()
    const over = follow ? untilOver(ended.signal) : Promise.resolve()
    over.then(
      () => reading.finish(),
      (error: unknown) => reading.batches.fail(error),
    )
    for await (const { events, next } of reading.batches) {
      yield* events
      next()
    }
  } finally {
    signal?.removeEventListener('abort', stop)
    await reading.close()
    ended.abort()
  }
}

class JobReading {
  readonly batches = new AsyncQueue<Batch>({ maxItems: MAX_BATCHES })
  readonly #source: LinkSource
  readonly #network: Network
  readonly #jobId: string
  readonly #nodes: ClusterNodes
  readonly #readers = new Map<string, Reader>()
  #isFinishing = false

  constructor(source: LinkSource, network: Network, jobId: string) {
    this.#source = source
    this.#network = network
    this.#jobId = jobId
    this.#nodes = new ClusterNodes(source, () => this.#connect())
  }

  async start(): Promise<void> {
    await this.#nodes.start()
    this.#connect()
  }

  /** Reads the remaining events from the nodes, without waiting for new events. */
  finish(): void {
    this.#isFinishing = true
    for (const [nodeId, reader] of this.#readers) this.#ask(nodeId, reader)
    this.#endIfDone()
  }

  async close(): Promise<void> {
    this.#isFinishing = true
    this.batches.end()
    for (const { link } of this.#readers.values()) link.close()
    await this.#nodes.close()
  }

  #connect(): void {
    if (this.#isFinishing) return
    for (const node of this.#nodes.current) if (!this.#readers.has(node.nodeId)) this.#link(node, START)
  }

  #link(node: ReachableNode, { journal, after }: Position): void {
    const { nodeId, endpoint } = node
    const { clock } = this.#source.platform
    const link = new ServiceLink(
      { network: this.#network, clock, endpoint, nodeId, service: 'events' },
      {
        onOpen: () => {
          reader.isOpen = true
          this.#ask(nodeId, reader)
        },
        onMessage: answer => this.#onAnswer(nodeId, reader, answer as EventsAnswer),
        onClose: error => {
          if (this.#readers.get(nodeId) !== reader) return
          this.#readers.delete(nodeId)
          this.#source.logger.log('info', 'no events from a node', {
            nodeId,
            reason: error && messageOf(error),
          })
          // Nodes end links when the secret of the cluster changes.
          if (reader.isOpen && !this.#isFinishing) this.#link(node, reader)
          this.#endIfDone()
        },
      },
    )
    const reader: Reader = { link, isOpen: false, journal, after, isDone: false }
    this.#readers.set(nodeId, reader)
  }

  #ask(nodeId: string, reader: Reader): void {
    const { journal, after, link, isOpen } = reader
    if (!isOpen || this.#readers.get(nodeId) !== reader) return
    link.send({ jobId: this.#jobId, journal, after, wait: !this.#isFinishing } satisfies EventsQuestion)
  }

  #onAnswer(nodeId: string, reader: Reader, { journal, after, next, events }: EventsAnswer): void {
    if (after !== reader.after) return
    reader.journal = journal
    reader.after = next
    if (events.length > 0) this.batches.push({ events, next: () => this.#ask(nodeId, reader) })
    else reader.isDone = true
    this.#endIfDone()
  }

  #endIfDone(): void {
    if (this.#isFinishing && [...this.#readers.values()].every(({ isDone }) => isDone)) this.batches.end()
  }
}
