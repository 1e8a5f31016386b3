import type { HubGrant } from '@conclave/client'
import { LinkError } from '../../base/link/link.ts'
import type { Greeting, WorkerMessage } from '../../base/link/messages.ts'
import { limitOf } from '../../queues/client/list-tasks.ts'
import {
  isCommand,
  unguard,
  type ProducerMessage,
  type QueueLeaderMessage,
  type Request,
} from '../../queues/model/messages.ts'
import type { Search } from '../../queues/model/questions.ts'
import { isExtension, isProducerMessage, isRequest, isWorkerMessage } from '../protocol/message-shapes.ts'
import { forbidden, hasScope, queueRefusal, scopeRefusal } from '../protocol/scopes.ts'
import { actorOf } from './actor.ts'
import { checkAdds } from './check-adds.ts'
import { notesOnMalformed } from './malformed-frames.ts'
import type { HubVisitor } from './seats.ts'

/** Bounds the token of a request, because the leader keeps each token for a while. */
const MAX_TOKEN_CHARS = 64
const PAGED: readonly Request['type'][] = ['search', 'list', 'listEnded', 'findByKey', 'backlogByKey']

type MalformedListener = (reason: string, answer: QueueLeaderMessage | undefined) => void

/** Lets an application be a producer or a worker on its link to the leader, within its scope. A node may do much more. */
export class LinkGuard {
  readonly #visitor: HubVisitor
  readonly #grant: HubGrant
  readonly #leaderId: string
  readonly #onMalformed: MalformedListener
  #role: 'producer' | 'worker' | undefined

  /** `onMalformed` gets the answer for the application, unless its link ends. */
  constructor(visitor: HubVisitor, leaderId: string, onMalformed: MalformedListener) {
    this.#onMalformed = onMalformed
    this.#visitor = visitor
    this.#grant = visitor.grant
    this.#leaderId = leaderId
  }

  /** Returns the header for the leader, or `undefined` after a refusal. Throws for a forbidden message, and for one that has no answer. */
  check(header: unknown, lines: readonly string[]): unknown {
    if (this.#role === undefined) return this.#greet(header as Greeting)
    if (this.#role === 'producer') return this.#produce(header as ProducerMessage, lines)
    this.#demand(isWorkerMessage(header as WorkerMessage, lines), header as WorkerMessage)
    return header
  }

  #greet(greeting: Greeting): Greeting {
    if (greeting.type === 'use' && greeting.service === 'queues') {
      this.#role = 'producer'
      return { ...greeting, nodeId: this.#leaderId }
    }
    if (greeting.type !== 'offer' && greeting.type !== 'dialed' && greeting.type !== 'extend')
      throw forbidden(this.#grant, 'belongs to no node')
    refuse(scopeRefusal(this.#grant, 'work', 'running tasks'))
    this.#demand(greeting.type !== 'offer' || typeof greeting.workerId === 'string', greeting)
    // An extension gives the link no role, so each further message is checked as a greeting.
    if (greeting.type === 'extend') this.#demand(isExtension(greeting), greeting)
    else this.#role = 'worker'
    return greeting
  }

  #produce(message: ProducerMessage, lines: readonly string[]): ProducerMessage | undefined {
    const grant = this.#grant
    // This also stops a greeting. A node that does not serve the queues would obey it.
    this.#demand(isProducerMessage(message), message)
    if (message.type === 'request') {
      const request = unguard(message.request)
      refuse(queueRefusal(grant, { type: request.type }))
      if (!isRequest(request)) {
        const reason = malformed(request)
        return this.#refuse(reason, { type: 'refused', number: message.number, reason })
      }
      checkPaging(request)
      if (
        message.token !== undefined &&
        !(hasScope(grant, 'work') && message.token.length <= MAX_TOKEN_CHARS)
      )
        throw new LinkError('a malformed token')
      const hidesKeys = request.type === 'stats' && !hasScope(grant, 'read')
      return { ...message, request: this.#signed(hidesKeys ? { ...request, hidesKeys } : request) }
    }
    if (message.type !== 'frame' || message.watch !== undefined) refuse(queueRefusal(grant, 'watch'))
    if (message.type !== 'frame') return message
    this.#demand(message.frame.items.length > 0, message)
    const notes = notesOnMalformed(message.frame, lines)
    if (notes === undefined) return this.#add(message, lines)
    return this.#refuse(malformed(message), { type: 'added', number: message.frame.number, notes })
  }

  #add(message: ProducerMessage & { readonly type: 'frame' }, lines: readonly string[]): ProducerMessage {
    const { grant, seat, whyFull } = this.#visitor
    const reason = whyFull?.()
    if (reason === message.frame.whyFull && hasScope(grant, 'work') && !message.frame.items.some(isCommand))
      return message
    const frame = { ...message.frame, whyFull: reason }
    if (hasScope(grant, 'work')) {
      frame.items = frame.items.map(item =>
        isCommand(item) && item.type === 'configure' ? this.#signed(item) : item,
      )
      return { ...message, frame }
    }
    refuse(scopeRefusal(grant, 'add', 'adding a task'))
    for (const kind of frame.kinds) refuse(queueRefusal(grant, { kind }))
    checkAdds(frame, lines)
    if (seat === undefined) throw new LinkError('a producer needs a seat')
    return { ...message, frame, seat: String(seat.zk.sessionId) }
  }

  #refuse(reason: string, answer: QueueLeaderMessage): undefined {
    this.#onMalformed(reason, answer)
    return undefined
  }

  #demand(isValid: boolean, message: { readonly type: unknown }): void {
    if (isValid) return
    this.#onMalformed(malformed(message), undefined)
    throw new LinkError(malformed(message))
  }

  #signed<Act extends object>(act: Act): Act {
    return { ...act, by: actorOf(this.#grant, 'by' in act ? act.by : undefined) }
  }
}

/** With a limit below 1, or a position that is no number, a search would never advance. */
function checkPaging(request: Request): void {
  const { limit, after, afterMs } = request as Partial<Search>
  if (limit !== undefined || PAGED.includes(request.type)) limitOf({ limit: limit ?? 0 }, 0)
  if (![after, afterMs].every(each => Number.isFinite(each ?? 0))) throw new LinkError('a malformed position')
}

function malformed({ type }: { readonly type: unknown }): string {
  return `a malformed message of the type ${JSON.stringify(type)?.slice(0, 64)}`
}

function refuse(refusal: Error | undefined): void {
  if (refusal !== undefined) throw refusal
}
