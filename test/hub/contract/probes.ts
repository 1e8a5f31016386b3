// A probe uses a cluster, and says what it has seen. The queue `served` has the handlers.

import { once } from 'node:events'
import { inspect } from 'node:util'
import { deferred } from '@conclave/core'
import type { Cluster } from 'conclave'
import { fateOf } from './answer.ts'
import { METHODS, OPTIONS, type Method } from './methods.ts'
import type { Route } from './routes.ts'

export interface Stage {
  readonly route: Route
  readonly cluster: Cluster
  /** Resolves when the handler `hang` has begun with this input, to its signal. */
  begun(input: string): Promise<AbortSignal>
}

export async function stageOn(route: Route): Promise<Stage> {
  const cluster = await route.connect()
  const hanging = new Map<string, ReturnType<typeof deferred<AbortSignal>>>()
  const entryOf = (input: string) => hanging.get(input) ?? hanging.set(input, deferred()).get(input)!
  const handlers = {
    echo: input => input,
    fail: () => Promise.reject(Object.assign(new RangeError('out of paper'), { code: 'PAPER' })),
    hang: (input, { signal }) => (entryOf(input).resolve(signal), once(signal, 'abort')),
    flow: async (_, { step, waitFor }) => [await step('one', () => 1), await waitFor('go')],
  }
  await cluster.queue('served').work(handlers, { concurrency: 16 })
  for await (const _ of (await cluster.submit('echo', [1], { jobId: 'finished' })).results());
  return { route, cluster, begun: input => entryOf(input).promise }
}

const WRONG_VALUES = [undefined, null, -1, '', 'a/b', [], {}, () => {}, Symbol.iterator]
const WRONG_OPTIONS = [{ singal: 1 }, { signal: 'soon' }, { timeoutMs: 'soon' }, { timeoutMs: () => {} }]

const withOptions = ({ args }: Method, options: object) => args.map(arg => (arg === OPTIONS ? options : arg))
const takesSignal = ({ args }: Method) => args.includes(OPTIONS)

/** Each probe returns the fates of its calls by their descriptions. */
type Probe = (stage: Stage, method: Method, name: string) => Promise<Record<string, string>>

const wrongArguments: Probe = async ({ cluster }, method, name) => {
  const fates = {}
  const call = await method.bind(cluster, name)
  for (const [at, arg] of method.args.entries())
    for (const wrong of [...WRONG_VALUES, ...(typeof arg === 'object' ? WRONG_OPTIONS : [])])
      fates[`argument ${at + 1} is ${inspect(wrong)}`] = await fateOf(() =>
        call(...method.args.with(at, wrong)),
      )
  return fates
}

const aborts: Probe = async ({ cluster }, method, name) => {
  const call = await method.bind(cluster, name, method.kind === 'waits')
  const before = await fateOf(() => call(...withOptions(method, { signal: AbortSignal.abort() })))
  if (method.kind === 'once') return { before }
  const aborter = new AbortController()
  const during = fateOf(() => call(...withOptions(method, { signal: aborter.signal })))
  await settle(cluster)
  aborter.abort()
  return { before, during: await during }
}

const closing: Probe = async ({ route }, method, name) => {
  const cluster = await route.connect()
  const call = await method.bind(cluster, name, method.kind === 'waits')
  const during = method.kind === 'once' ? undefined : fateOf(() => call(...method.args))
  if (during !== undefined) await settle(cluster)
  await cluster.close()
  return { ...(during && { during: await during }), after: await fateOf(() => call(...method.args)) }
}

/** A call that has begun before these requests is now waiting. */
async function settle(cluster: Cluster): Promise<void> {
  for (let round = 0; round < 15; round++)
    await Promise.all([cluster.status(), cluster.queues.list(), cluster.zk.sync('/')])
}

/** Each probe has its methods, and the fates that it allows them. An endless iteration just ends. */
export const PROBES = [
  [
    'wrong arguments',
    wrongArguments,
    METHODS.filter(({ kind, args }) => kind !== 'follows' && args.length > 0),
    () => /^works$|^throws (TypeError|SyntaxError|\w+ [A-Z_]+ not-applied( retryable)?)$/,
  ],
  [
    'aborts',
    aborts,
    METHODS.filter(takesSignal),
    ({ kind }: Method) => (kind === 'follows' ? /^works$/ : /^throws Abort/),
  ],
  [
    'close',
    closing,
    METHODS,
    ({ kind, isRecipe }: Method) => {
      const error = isRecipe ? 'ClientClosedError|LeaseEndedError' : 'ClosedError'
      return new RegExp(`^throws (${error}) ${kind === 'follows' ? '|^works$' : ''}`)
    },
  ],
] as const
