import { oldReleaseError, onNextTurn, UsageError } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import type { ServiceHandler, ServiceSender } from '../../base/link/worker-link.ts'
import type { TaskAddress } from '../../base/tasks/own-id.ts'
import { taskIdAt, type TaskId } from '../../base/tasks/task-id.ts'
import { isReference } from '../../storage/values/value-reference.ts'
import { withoutKeys } from '../admin/search/waits.ts'
import { NONE } from '../ledger/structures/columns.ts'
import type { Outcome } from '../ledger/outcomes/outcome.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { ChangeAnswer } from '../model/control.ts'
import { StoreUnavailableError } from '../model/errors.ts'
import {
  isCommand,
  READING_REQUESTS,
  unguard,
  type Frame,
  type QueueLeaderMessage,
  type ProducerMessage,
  type Request,
  type TaskView,
} from '../model/messages.ts'
import { afterAskingWorkers, type AskPorts } from './admin/ask-workers.ts'
import type { Remover } from './admin/remover.ts'
import type { ColdTasks, NameNotes } from './cold/cold-tasks.ts'
import { FirstAnswers } from './first-answers.ts'
import type { InboxReader } from './inbox-reader.ts'
import type { OutcomeArchive } from './outcomes/outcome-archive.ts'
import type { Responder } from './admin/responder.ts'
import type { ServiceContext } from './records/service-context.ts'
import type { ValueOwners } from './unused-owners.ts'

type FrameMessage = Extract<ProducerMessage, { type: 'frame' }>

const UPLOAD_GONE: ChangeAnswer = {
  type: 'refused',
  reason: 'the session that has stored its input has ended',
  isUploadGone: true,
}

export interface ProducerLinksOptions extends AskPorts, ServiceContext {
  readonly inbox: InboxReader
  readonly archive: OutcomeArchive
  readonly responder: Responder
  readonly cold: ColdTasks
  readonly remover: Remover
  /** Why no node can run the tasks of each backlog. */
  readonly stalls: () => ReadonlyMap<string, string | undefined>
  /** Resolves when the changes so far are durable, and the workers have applied them. */
  readonly applied: () => Promise<void>
  readonly owners: ValueOwners
}

/** Serves the links from producers. Most messages go straight to the machine, and some need reads first. */
export class ProducerLinks {
  readonly #options: ProducerLinksOptions
  readonly #links = new Map<number, { send: ServiceSender; notes: NameNotes }>()
  readonly #firstAnswers = new FirstAnswers()
  #lastLink = 0
  #linkOfLastFrame = 0
  #isAwaitingTurn = false

  constructor(options: ProducerLinksOptions) {
    this.#options = options
  }

  accept(send: ServiceSender): ServiceHandler {
    const { machine, inbox, onChange } = this.#options
    const link = ++this.#lastLink
    this.#links.set(link, { send, notes: new Map() })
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
        if (message.type === 'frame') this.#afterFrame(link)
        else onChange()
      },
      onClose: () => {
        this.#links.delete(link)
        machine.subscribers.leave(link)
      },
    }
  }

  send(link: number, message: QueueLeaderMessage, lines?: readonly string[]): void {
    this.#links.get(link)?.send(message, lines)
  }

  /** Sends the producers away, because the node goes on as a worker. */
  close(): void {
    for (const { send } of this.#links.values()) send({ type: 'deposed' })
    this.#links.clear()
  }

  /** The frames of one turn of the event loop share a commit and a round of assignments. A lone producer need not wait for others. */
  #afterFrame(link: number): void {
    const isAlone = link === this.#linkOfLastFrame
    this.#linkOfLastFrame = link
    if (this.#isAwaitingTurn) return
    if (isAlone) return this.#options.onChange()
    this.#isAwaitingTurn = true
    onNextTurn(() => {
      this.#isAwaitingTurn = false
      this.#options.onChange()
    })
  }

  /** Whether the message may concern a task that another process has added through the inbox a moment ago. */
  #needsInbox(message: ProducerMessage): boolean {
    const isUnknown = (address: TaskAddress): boolean =>
      this.#options.machine.control({ type: 'resolve', address }) === undefined
    if (message.type === 'request') {
      const request = unguard(message.request)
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
    if (!this.#links.has(link)) return
    switch (message.type) {
      case 'frame': {
        const isKnown = machine.producers.has(message.frame.producer)
        const adding =
          isKnown && message.seat === undefined && !lines.some(isReference)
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
      case 'request': {
        const [{ number, token }, request] = [message, unguard(message.request)]
        const onError = this.#onUnavailable(link, { number })
        return this.#later(
          this.#reply(link, number, request, token).catch((error: unknown) => onError(blame(request, error))),
        )
      }
    }
  }

  /** Returns a promise if the frame waits for the store. */
  #addFrame(
    link: number,
    { frame, watch, seat }: FrameMessage,
    lines: readonly string[],
  ): Promise<void> | undefined {
    const { machine, cold } = this.#options
    return cold.admit(frame, this.#links.get(link)?.notes, advice =>
      seat !== undefined && this.#reusesIds(frame)
        ? machine.tell(link, { type: 'forgotten', number: frame.number })
        : machine.addFrame(link, frame, lines, watch, advice),
    )
  }

  #reusesIds({ producer, number, firstId, items }: Frame): boolean {
    const { searchState, producers } = this.#options.machine
    const [{ tasks }, { shelves, outcomes }] = [searchState, searchState.ledger]
    const isUsed = (id: TaskId): boolean =>
      tasks.rowOf(id) !== NONE || (shelves.withId(id) ?? outcomes.get(id)) !== undefined
    const isRepeat = number <= (producers.get(producer)?.number ?? -1)
    return !isRepeat && items.some((_, index) => isUsed(taskIdAt(firstId, index)))
  }

  /** Refuses a producer without a znode. The leader may have forgotten it, and would miss a repeat. */
  async #checkAndAddFrame(link: number, message: FrameMessage, lines: readonly string[]): Promise<void> {
    const { machine, inbox, owners } = this.#options
    const { producer, number } = message.frame
    const lastNumber = (): number | undefined => machine.producers.get(producer)?.number
    const add = async (): Promise<boolean> => {
      const isKnown =
        message.seat !== undefined
          ? await inbox.isOwnedBy(message.seat, message.frame)
          : lastNumber() !== undefined || (await inbox.isRegistered(producer)) || lastNumber() !== undefined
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

  async #reply(link: number, number: number, request: Request, token: string | undefined): Promise<void> {
    const { machine } = this.#options
    const kept = token === undefined ? undefined : this.#firstAnswers.get(token)
    if (kept !== undefined) return machine.tell(link, { type: 'answer', number, isKept: true }, [await kept])
    let json = ''
    const told = this.#checkAndAnswer(link, request, answer => {
      // The answer must not show changes that happen while it waits for its commit.
      json = JSON.stringify(answer ?? null)
      machine.tell(link, { type: 'answer', number }, [json])
    }).then(() => json)
    if (token !== undefined) this.#firstAnswers.keep(token, told)
    await told
  }

  async #checkAndAnswer(link: number, request: Request, tell: (answer: unknown) => void): Promise<void> {
    const { owners } = this.#options
    if (isOutdated(request))
      throw new UsageError(oldReleaseError('the application', '0.4.0 or older').message)
    const input = request.type === 'change' ? request.changes.input : undefined
    const answer = (): Promise<void> =>
      afterAskingWorkers(this.#options, request, () => this.#answer(link, request, tell))
    if (input === undefined || !isReference(input)) return answer()
    const isAnswered = await owners.whileHeld([input], () => answer().then(() => true))
    if (isAnswered !== true) tell(UPLOAD_GONE)
  }

  async #answer(link: number, request: Request, tell: (answer: unknown) => void): Promise<void> {
    const { machine, inbox, cold } = this.#options
    const id = 'id' in request ? request.id : undefined
    if (id !== undefined && (machine.inspection.inspect(id) ?? machine.reach.shelfOf(id)) === undefined)
      await inbox.read()
    const needsShelf = id !== undefined && request.type !== 'cancel' && request.type !== 'remove'
    let view: TaskView | undefined
    for (let shelf; needsShelf && view === undefined && (shelf = machine.reach.shelfOf(id));)
      if (request.type === 'inspect') view = await cold.inspect(id, shelf)
      else await cold.bring(id, shelf)
    const answering = view ?? this.#answerOf(link, request)
    tell(answering instanceof Promise ? await answering : answering)
  }

  #answerOf(link: number, request: Request): unknown {
    const { machine, responder, remover, stalls, applied, owners } = this.#options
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
        const stats = machine.inspection.stats(request.queue, backlogId => reasons.get(backlogId))
        return request.hidesKeys === true ? stats.map(withoutKeys) : stats
      }
      case 'stalledWaits':
        return machine.stalledWaits(link, stalls())
      case 'cancel':
        return this.#cancel(request.id, request.by)
      case 'remove':
        return remover
          .removeTask(request.id, request.by)
          .then(isFound => isFound && applied().then(() => true))
      case 'removeOutcomes':
        return remover.removeOutcomes(request)
      case 'awaitWorkers':
        return applied()
      case 'resolve':
        return this.#options.cold.resolve(request.address)
      case 'change':
      case 'discardShelves':
      case 'endHolds':
      case 'removeQueue':
        return machine.control(request)
      case 'apply':
        return responder.apply(request)
      case 'retry':
      case 'discard':
        return machine.applyToDeadLetter(request)
      default:
        return responder.answer(request)
    }
  }

  async #cancel(id: TaskId, by: string): Promise<boolean> {
    const { machine, cold, applied } = this.#options
    let wasLive = false as boolean
    await cold.withRows(
      [id],
      { states: ['waiting', 'delayed'], keepsOutcomes: true },
      () => (wasLive = machine.cancel(id, by)),
    )
    if (wasLive) await applied()
    return wasLive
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

/** Without this refusal, such a request would report that it has found no task. */
function isOutdated(request: Request): boolean {
  const changesTask = request.type === 'cancel' || request.type === 'retry' || request.type === 'discard'
  return changesTask && !('id' in request && 'by' in request)
}

/** A malformed request that only reads has damaged nothing, so it must not end the term. */
function blame({ type }: Request, error: unknown): unknown {
  const isMalformed =
    error instanceof TypeError || error instanceof RangeError || error instanceof SyntaxError
  if (!isMalformed || !READING_REQUESTS.has(type)) return error
  return new UsageError(`the leader cannot answer the request '${type}': ${error.message}`, error)
}
