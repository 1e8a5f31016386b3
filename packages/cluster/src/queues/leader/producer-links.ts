import { UsageError } from '@conclave/core'
import { LinkError } from '../../link/link.ts'
import type { ServiceHandler, ServiceSender } from '../../link/worker-link.ts'
import type { TaskAddress } from '../../tasks/own-id.ts'
import type { TaskId } from '../../tasks/task-id.ts'
import { isReference } from '../../values/value-reference.ts'
import type { QueueMachine } from '../machine/queue-machine.ts'
import type { Outcome } from '../ledger/outcome.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { ChangeAnswer } from '../model/control.ts'
import { StoreUnavailableError } from '../model/errors.ts'
import {
  isCommand,
  type QueueLeaderMessage,
  type ProducerMessage,
  type Request,
  type TaskView,
} from '../model/messages.ts'
import { afterAskingWorkers, type AskPorts } from './admin/ask-workers.ts'
import type { ColdTasks, NameNotes } from './cold/cold-tasks.ts'
import type { InboxReader } from './inbox-reader.ts'
import type { OutcomeArchive } from './outcomes/outcome-archive.ts'
import type { Responder } from './admin/responder.ts'
import type { ValueOwners } from './unused-owners.ts'

type FrameMessage = Extract<ProducerMessage, { type: 'frame' }>

const UPLOAD_GONE: ChangeAnswer = {
  type: 'refused',
  reason: 'the session that has stored its input has ended',
  isUploadGone: true,
}

export interface ProducerLinksOptions extends AskPorts {
  readonly machine: QueueMachine
  readonly inbox: InboxReader
  readonly archive: OutcomeArchive
  readonly responder: Responder
  readonly cold: ColdTasks
  /** Why no node can run the tasks of each backlog. */
  readonly stalls: () => ReadonlyMap<string, string | undefined>
  /** Resolves when the changes so far are durable, and the workers have applied them. */
  readonly applied: () => Promise<void>
  readonly owners: ValueOwners
  readonly onFailure: (error: unknown) => void
}

/** Serves the links from producers. Most messages go straight to the machine, and some need reads first. */
export class ProducerLinks {
  readonly #options: ProducerLinksOptions
  readonly #senders = new Map<number, ServiceSender>()
  readonly #notes = new Map<number, NameNotes>()
  #lastLink = 0

  constructor(options: ProducerLinksOptions) {
    this.#options = options
  }

  accept(send: ServiceSender): ServiceHandler {
    const { machine, inbox, onChange } = this.#options
    const link = ++this.#lastLink
    this.#senders.set(link, send)
    this.#notes.set(link, new Map())
    machine.subscribers.join(link)
    return {
      onMessage: (header, lines) => {
        const message = header as ProducerMessage
        if (message.type === 'frame' && message.frame.items.length !== lines.length)
          throw new LinkError('a frame without its inputs')
        const earlier =
          message.afterInbox === true || this.#needsInbox(message) ? inbox.read() : inbox.catchingUp
        if (earlier !== undefined)
          return this.#later(earlier.then(() => this.#onMessage(link, message, lines)))
        this.#onMessage(link, message, lines)
        onChange()
      },
      onClose: () => {
        this.#senders.delete(link)
        this.#notes.delete(link)
        machine.subscribers.leave(link)
      },
    }
  }

  send(link: number, message: QueueLeaderMessage, lines?: readonly string[]): void {
    this.#senders.get(link)?.(message, lines)
  }

  /** Sends the producers away, because the node goes on as a worker. */
  close(): void {
    for (const link of this.#senders.keys()) this.send(link, { type: 'deposed' })
    this.#senders.clear()
  }

  /** Whether the message may concern a task that another process has added through the inbox a moment ago. */
  #needsInbox(message: ProducerMessage): boolean {
    const isUnknown = (address: TaskAddress): boolean =>
      this.#options.machine.control({ type: 'resolve', address }) === undefined
    if (message.type === 'request') {
      const { request } = message
      return request.type === 'resolve'
        ? isUnknown(request.address)
        : request.type === 'select' && request.after === 0
    }
    // Commands come first in a frame.
    for (const item of message.type === 'frame' ? message.frame.items : []) {
      if (!isCommand(item)) break
      if (item.type === 'send' && typeof item.id === 'string' && isUnknown(item.id)) return true
    }
    return false
  }

  #onMessage(link: number, message: ProducerMessage, lines: readonly string[]): void {
    const { machine } = this.#options
    if (!this.#senders.has(link)) return
    switch (message.type) {
      case 'frame': {
        const isKnown = machine.producers.has(message.frame.producer)
        const adding =
          isKnown && !lines.some(isReference)
            ? this.#addFrame(link, message, lines)
            : this.#checkAndAddFrame(link, message, lines)
        return adding && this.#later(adding)
      }
      case 'watch': {
        const unknown = machine.watch(link, message.ids)
        return unknown.length === 0 ? undefined : this.#later(this.#lookUp(link, unknown))
      }
      case 'unwatch':
        for (const id of message.ids) machine.subscribers.unwatch(link, id)
        return
      case 'follow':
        return machine.subscribers.follow(link, message.queues)
      case 'request':
        return this.#later(
          this.#checkAndAnswer(link, message.number, message.request).catch(
            this.#onUnavailable(link, { number: message.number }),
          ),
        )
    }
  }

  /** Returns a promise if the frame waits for the store. */
  #addFrame(
    link: number,
    { frame, watch }: FrameMessage,
    lines: readonly string[],
  ): Promise<void> | undefined {
    const { machine, cold } = this.#options
    return cold.admit(frame, this.#notes.get(link), advice =>
      machine.addFrame(link, frame, lines, watch, advice),
    )
  }

  /** Refuses a producer without a znode. The leader may have forgotten it, and would miss a repeat. */
  async #checkAndAddFrame(link: number, message: FrameMessage, lines: readonly string[]): Promise<void> {
    const { machine, inbox, owners } = this.#options
    const { producer, number } = message.frame
    const lastNumber = (): number | undefined => machine.producers.get(producer)?.number
    const add = async (): Promise<boolean> => {
      const isKnown =
        lastNumber() !== undefined || (await inbox.isRegistered(producer)) || lastNumber() !== undefined
      if (isKnown) await this.#addFrame(link, message, lines)
      return isKnown
    }
    // A repeat only gets its answer again.
    const references = number <= (lastNumber() ?? 0) ? [] : lines.filter(isReference)
    const isAdded = await (references.length === 0 ? add() : owners.whileHeld(references, add))
    if (isAdded !== true) machine.tell(link, { type: 'forgotten', number })
  }

  /** Another process may have added a task through the inbox a moment ago. */
  async #lookUp(link: number, ids: readonly TaskId[]): Promise<void> {
    const { machine, inbox, archive, onChange } = this.#options
    await inbox.read()
    const unknown = this.#watchDeadLetters(link, machine.watch(link, ids))
    onChange()
    let left = unknown
    const onPaged = (found: ReadonlyMap<number, Outcome>): void => {
      machine.tellOutcomes(
        link,
        left.filter(id => found.has(id)),
        found,
      )
      left = left.filter(id => !found.has(id))
      onChange()
    }
    await archive.find(unknown, { onPaged }).then(
      found => machine.tellOutcomes(link, left, found),
      (error: unknown) => this.#onUnavailable(link, { ids: left })(error),
    )
  }

  /** The error of a dead letter on a shelf is in the store. Returns the other ids. */
  #watchDeadLetters(link: number, ids: readonly TaskId[]): TaskId[] {
    const { machine, cold } = this.#options
    const tell = async (id: TaskId, shelf: Shelf): Promise<void> => {
      const error = (await cold.inspect(id, shelf))?.error
      if (error === undefined) this.#onMessage(link, { type: 'watch', ids: [id] }, [])
      else machine.tell(link, { type: 'outcomes', ids: [id], statuses: ['failed'] }, [error])
    }
    return ids.filter(id => {
      const shelf = machine.reach.shelfOf(id)
      if (shelf !== undefined) this.#later(tell(id, shelf).catch(this.#onUnavailable(link, { ids: [id] })))
      return shelf === undefined
    })
  }

  async #checkAndAnswer(link: number, number: number, request: Request): Promise<void> {
    const { machine, owners } = this.#options
    const input = request.type === 'change' ? request.changes.input : undefined
    const answer = (): Promise<void> =>
      afterAskingWorkers(this.#options, request, () => this.#answer(link, number, request))
    if (input === undefined || !isReference(input)) return answer()
    const isAnswered = await owners.whileHeld([input], () => answer().then(() => true))
    if (isAnswered !== true) machine.tell(link, { type: 'answer', number }, [JSON.stringify(UPLOAD_GONE)])
  }

  async #answer(link: number, number: number, request: Request): Promise<void> {
    const { machine, inbox, cold } = this.#options
    const id = 'id' in request ? request.id : undefined
    if (id !== undefined && machine.inspection.inspect(id) === undefined) await inbox.read()
    const only = request.type === 'cancel' ? 'live' : undefined
    let view: TaskView | undefined
    for (let shelf; id !== undefined && view === undefined && (shelf = machine.reach.shelfOf(id, only));)
      if (request.type === 'inspect') view = await cold.inspect(id, shelf)
      else await cold.bring(id, shelf)
    const answering = view ?? this.#answerOf(link, request)
    const answer: unknown = answering instanceof Promise ? await answering : answering
    // The answer must not show changes that happen while it waits for its commit.
    machine.tell(link, { type: 'answer', number }, [JSON.stringify(answer ?? null)])
  }

  #answerOf(link: number, request: Request): unknown {
    const { machine, responder, stalls, applied, owners } = this.#options
    switch (request.type) {
      case 'inspect':
        return responder.inspect(request.id)
      case 'list':
      case 'listEnded':
        return responder.answer({ ...request, type: 'search', filter: { state: request.state } })
      case 'unusedOwners':
        return owners.unused(request.owners)
      case 'stats': {
        const reasons = stalls()
        return machine.inspection.stats(request.queue, backlogId => reasons.get(backlogId))
      }
      case 'stalledWaits':
        return machine.stalledWaits(link, stalls())
      case 'cancel':
        return machine.cancel(request.id, request.by) && applied().then(() => true)
      case 'awaitWorkers':
        return applied()
      case 'resolve':
        return this.#options.cold.resolve(request.address)
      case 'change':
      case 'discardShelves':
      case 'removeQueue':
        return machine.control(request)
      case 'apply':
        return responder.apply(request)
      case 'retry':
      case 'discard':
        return responder.sweep(request)
      default:
        return responder.answer(request)
    }
  }

  /** A store that is down, or too wide a search, fails only this request. Other errors end the term. */
  #onUnavailable(
    link: number,
    asked: { number: number } | { ids: readonly TaskId[] },
  ): (error: unknown) => void {
    return error => {
      if (error instanceof UsageError && 'number' in asked)
        return this.#options.machine.tell(link, { type: 'refused', reason: error.message, ...asked })
      if (!(error instanceof StoreUnavailableError)) throw error
      this.#options.machine.tell(link, { type: 'unavailable', reason: error.reason, ...asked })
    }
  }

  #later(work: Promise<void>): void {
    work.then(this.#options.onChange, this.#options.onFailure)
  }
}
