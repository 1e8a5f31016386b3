import type { HubGrant, TunnelStream } from '@conclave/client'
import { actingDuring, ConclaveError, sleep, type Cancellation, type Clock } from '@conclave/core'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { Exchange } from '../protocol/exchange.ts'
import type { Envelope, ProcedureName, Procedures } from '../protocol/procedures.ts'
import { PROCEDURE_NEEDS, scopeRefusal } from '../protocol/scopes.ts'
import { packError } from '../protocol/sent-errors.ts'
import { actorOf } from './actor.ts'
import type { RequestBudget } from './request-budget.ts'
import type { ResumableRequests } from './resumable-requests.ts'
import { checkServedCluster, type HeldSeat, type HubVisitor } from './seats.ts'

/** One request of an application, as its handler sees it. */
export interface HubCall {
  readonly grant: HubGrant
  /** Aborts when the application has gone. */
  readonly signal: AbortSignal
  /** Like `signal`, but far cheaper. */
  readonly cancellation: Cancellation
  /** Without a seat, it ends the stream, and the application repeats its request. */
  readonly seat: () => HeldSeat
  /** The application reads its source only from the first `next` on. */
  readonly input: () => AsyncGenerator<Uint8Array, void, undefined>
  readonly send: (item: unknown) => Promise<void>
  /** Like `send`, for a caller that cannot wait. */
  readonly tell: (item: unknown) => void
  /** Resolves when the hub has room for an answer of this size. */
  readonly makeRoom: (bytes: number) => Promise<void>
}

export type ProcedureHandlers<Names extends ProcedureName = Exclude<ProcedureName, 'resume'>> = {
  readonly [Name in Names]: (
    call: HubCall,
    ...args: Parameters<Procedures[Name]>
  ) => Promise<ReturnType<Procedures[Name]>>
}

/** The handlers whose names begin with one of these words. */
export type HandlersOf<Topic extends string> = ProcedureHandlers<Extract<ProcedureName, `${Topic}${string}`>>

/** These requests bring new work of any size. */
const GROWING: readonly ProcedureName[] = ['job.submit', 'queues.upload']
/** These requests are frequent, and write no audit line. Tracking their actor would slow down every promise. */
const UNAUDITED = /^(worker\.|queues\.|call)/
const ROOM_POLL_MS = 250

export interface RequestService {
  readonly handlers: ProcedureHandlers
  readonly layout: ClusterLayout
  readonly resumable: ResumableRequests
  readonly budget: RequestBudget
  readonly clock: Clock
  /** See `HubServiceOptions`. */
  readonly isMemoryShort: () => boolean
}

/** Answers one request. Never rejects. */
export async function serveRequest(
  hub: RequestService,
  service: string,
  stream: TunnelStream,
  visitor: HubVisitor,
): Promise<void> {
  const { handlers, layout, resumable, budget } = hub
  if (!Object.hasOwn(PROCEDURE_NEEDS, service))
    return stream.destroy({
      code: 'HUB_VERSION',
      message: `the hub is too old for '${service.slice(0, 64)}'; upgrade it`,
    })
  const name = service as ProcedureName
  const refusal = scopeRefusal(visitor.grant, PROCEDURE_NEEDS[name], `'${name}'`)
  if (refusal !== undefined) return stream.destroy({ code: refusal.code, message: refusal.message })
  let turn: Promise<Disposable> | undefined
  const exchange: Exchange = new Exchange(stream, bytes => (turn = budget.admit(bytes, exchange.cut)))
  using _ = {
    [Symbol.dispose]: () =>
      void turn?.then(
        each => each[Symbol.dispose](),
        () => {},
      ),
  }
  const { seat } = visitor
  let isKept = false
  try {
    const { cluster, by, args, id } = (await exchange.receive()).value as Envelope
    if (name !== 'health') checkServedCluster(layout, cluster)
    const checkRoom = (): Promise<void> => awaitRoom(name, visitor, hub, exchange.cut.signal)
    if (GROWING.includes(name)) await checkRoom()
    const keyOf = (given: unknown): string => JSON.stringify([visitor.grant.name, given])
    const answer = (): Promise<unknown> => {
      if (name === 'resume') return resumable.resume(keyOf(args[0]), exchange.cut)
      const handle = handlers[name] as (call: HubCall, ...args: unknown[]) => Promise<unknown>
      const work = (ending: Cancellation): Promise<unknown> => {
        const call = new ServedCall(exchange, visitor, { ending, budget, checkRoom })
        const act = async (): Promise<unknown> => handle(call, ...args)
        return UNAUDITED.test(name) ? act() : actingDuring(actorOf(visitor.grant, by), act)
      }
      return id === undefined ? work(exchange.cut) : resumable.run(keyOf(id), exchange.cut, work)
    }
    isKept = name === 'resume' || id !== undefined
    await exchange.send('end', await answer())
  } catch (error) {
    const needsSeat = error === NO_SEAT || seat?.zk.state === 'closed'
    if (needsSeat) return stream.end()
    await exchange.send('error', packError(error)).catch(() => {})
  }
  // The application confirms a kept answer by closing the stream.
  if (isKept) await exchange.receive().catch(() => {})
  stream.end()
}

const NO_SEAT = new Error('the application has no seat yet')

/** New work waits for the disk, as all writes do. It must not wait in a full memory. */
async function awaitRoom(
  name: ProcedureName,
  visitor: HubVisitor,
  { clock, isMemoryShort }: Pick<RequestService, 'clock' | 'isMemoryShort'>,
  signal: AbortSignal,
): Promise<void> {
  if (!GROWING.includes(name)) return
  while (visitor.whyFull?.() !== undefined && !isMemoryShort()) await sleep(clock, ROOM_POLL_MS, signal)
  const whyFull = visitor.whyFull?.()
  // An earlier attempt of this request may have stored its job.
  const outcome = name === 'job.submit' ? 'unknown' : 'not-applied'
  if (whyFull !== undefined)
    throw new ConclaveError(whyFull, { code: 'HUB_FAILED', outcome, retryable: true })
}

interface CallServices {
  readonly ending: Cancellation
  readonly budget: RequestBudget
  readonly checkRoom: () => Promise<void>
}

/** Handlers destructure it, so its functions are fields. */
class ServedCall implements HubCall {
  readonly grant: HubGrant
  readonly cancellation: Cancellation
  readonly #exchange: Exchange
  readonly #visitor: HubVisitor
  readonly #services: CallServices

  constructor(exchange: Exchange, visitor: HubVisitor, services: CallServices) {
    this.grant = visitor.grant
    this.cancellation = services.ending
    this.#exchange = exchange
    this.#visitor = visitor
    this.#services = services
  }

  get signal(): AbortSignal {
    return this.cancellation.signal
  }

  readonly seat: HubCall['seat'] = () => {
    if (this.#visitor.seat === undefined) throw NO_SEAT
    return this.#visitor.seat
  }

  readonly input: HubCall['input'] = () => this.#readInput()
  readonly send: HubCall['send'] = item => this.#exchange.sendItem(item)
  readonly tell: HubCall['tell'] = item => void this.#exchange.sendItem(item).catch(() => {})
  readonly makeRoom: HubCall['makeRoom'] = bytes =>
    this.#services.budget.admitResult(bytes, this.#exchange.cut.signal)

  async *#readInput(): AsyncGenerator<Uint8Array, void, undefined> {
    const exchange = this.#exchange
    await exchange.send('want')
    for (let part = await exchange.receive(); part.kind !== 'end'; part = await exchange.receive()) {
      await this.#services.checkRoom()
      if (part.kind === 'bytes') yield part.value as Uint8Array
    }
  }
}

/** Sends each item, and resolves to what the source returns. */
export async function sendAll<Last>({ send }: HubCall, items: AsyncIterable<unknown, Last>): Promise<Last> {
  const source = items[Symbol.asyncIterator]()
  try {
    for (let next = await source.next(); ; next = await source.next()) {
      if (next.done === true) return next.value
      await send(next.value)
    }
  } finally {
    await source.return?.()
  }
}
