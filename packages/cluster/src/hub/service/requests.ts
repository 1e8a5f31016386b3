import type { HubGrant, TunnelStream } from '@conclave/client'
import { actingDuring, ConclaveError, sleep, type Clock } from '@conclave/core'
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
/** Each connection makes these requests, and they write no audit line. Tracking their actor would slow down every promise. */
const UNAUDITED = /^(worker|queues)\./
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
  { handlers, layout, resumable, budget, ...room }: RequestService,
  service: string,
  stream: TunnelStream,
  visitor: HubVisitor,
): Promise<void> {
  if (!Object.hasOwn(PROCEDURE_NEEDS, service))
    return stream.destroy({
      code: 'HUB_VERSION',
      message: `the hub is too old for '${service.slice(0, 64)}'; upgrade it`,
    })
  const name = service as ProcedureName
  const refusal = scopeRefusal(visitor.grant, PROCEDURE_NEEDS[name], `'${name}'`)
  if (refusal !== undefined) return stream.destroy({ code: refusal.code, message: refusal.message })
  let turn: Promise<Disposable> | undefined
  const exchange: Exchange = new Exchange(stream, bytes => (turn = budget.admit(bytes, exchange.signal)))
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
    const checkRoom = (): Promise<void> => awaitRoom(name, visitor, room, exchange.signal)
    if (GROWING.includes(name)) await checkRoom()
    const keyOf = (given: unknown): string => JSON.stringify([visitor.grant.name, given])
    const answer = (): Promise<unknown> => {
      if (name === 'resume') return resumable.resume(keyOf(args[0]), exchange.signal)
      const handle = handlers[name] as (call: HubCall, ...args: unknown[]) => Promise<unknown>
      const makeRoom = (bytes: number): Promise<void> => budget.admitResult(bytes, exchange.signal)
      const work = (signal: AbortSignal): Promise<unknown> => {
        const act = async (): Promise<unknown> =>
          handle({ ...callOf(exchange, visitor, checkRoom), signal, makeRoom }, ...args)
        return UNAUDITED.test(name) ? act() : actingDuring(actorOf(visitor.grant, by), act)
      }
      return id === undefined ? work(exchange.signal) : resumable.run(keyOf(id), exchange.signal, work)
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

function callOf(
  exchange: Exchange,
  visitor: HubVisitor,
  checkRoom: () => Promise<void>,
): Omit<HubCall, 'signal' | 'makeRoom'> {
  return {
    grant: visitor.grant,
    seat() {
      if (visitor.seat === undefined) throw NO_SEAT
      return visitor.seat
    },
    async *input() {
      await exchange.send('want')
      for (let part = await exchange.receive(); part.kind !== 'end'; part = await exchange.receive()) {
        await checkRoom()
        if (part.kind === 'bytes') yield part.value as Uint8Array
      }
    },
    send: item => exchange.sendItem(item),
    tell: item => void exchange.sendItem(item).catch(() => {}),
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
