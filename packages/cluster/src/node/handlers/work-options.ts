import { unknownOptionError, UsageError } from '@conclave/core'
import { CODE_VERSION } from '../../base/link/messages.ts'
import type { TaskMiddleware } from '../../base/tasks/middleware.ts'
import type { CloseWorkerOptions, WorkOptions } from '../../base/tasks/queue-worker.ts'
import { isLabels } from '../../base/tasks/task-options.ts'
import { NODE_SETTINGS, type NodeSettings } from './node-calls.ts'
import { checkStrictly } from '../../base/tasks/strict-options.ts'

const OPTIONS: readonly string[] = [
  'concurrency',
  'middleware',
  'labels',
  'codeVersion',
  'maxBlockedMs',
  ...NODE_SETTINGS,
]
const MAX_EXIT_CODE = 255
const MIN_BLOCKED_MS = 1_000

export interface ResolvedWork {
  readonly concurrency: number
  readonly hasExplicitConcurrency: boolean
  readonly middleware: readonly TaskMiddleware[]
  readonly labels: readonly string[]
  readonly codeVersion: string | undefined
  readonly maxBlockedMs: number
  readonly settings: NodeSettings
}

/** Throws `UsageError`. */
export function resolveWork(options: WorkOptions): ResolvedWork {
  if (typeof options !== 'object' || options === null)
    throw new UsageError('the options of work must be an object')
  for (const name of Object.keys(options)) {
    if (name === 'rateLimit' || name === 'limiter')
      throw new UsageError('a rate limit holds for the whole cluster; pass rateLimit to queue.configure')
    if (!OPTIONS.includes(name)) throw unknownOptionError('work', name, OPTIONS)
  }
  const {
    concurrency = 1,
    middleware: given = [],
    labels = [],
    codeVersion,
    maxBlockedMs = 60_000,
    ...settings
  } = options
  const middleware = [given].flat() as TaskMiddleware[]
  checkConcurrency(concurrency)
  if (!middleware.every(each => typeof each === 'function'))
    throw new UsageError('middleware must be a function (input, context, next), or a list of them')
  if (!isLabels(labels)) throw new UsageError('labels must be a list of strings that are not empty')
  if (codeVersion !== undefined && (typeof codeVersion !== 'string' || !CODE_VERSION.test(codeVersion)))
    throw new UsageError(
      'codeVersion must have 1 to 64 letters, digits, dots, dashes, underscores or plus signs',
    )
  if (typeof maxBlockedMs !== 'number' || !(maxBlockedMs >= MIN_BLOCKED_MS))
    throw new UsageError(
      `maxBlockedMs is ${maxBlockedMs}; it must be a number of milliseconds from ${MIN_BLOCKED_MS}`,
    )
  if (settings.lead !== undefined && typeof settings.lead !== 'boolean')
    throw new UsageError('lead must be true or false')
  const place = (['host', 'advertisedHost', 'port'] as const).find(name => settings[name] !== undefined)
  if (settings.lead === false && place !== undefined)
    throw new UsageError(`a worker with lead: false opens no port; leave out ${place}`)
  const hasExplicitConcurrency = options.concurrency !== undefined
  return { concurrency, hasExplicitConcurrency, middleware, labels, codeVersion, maxBlockedMs, settings }
}

/** Throws `UsageError`. */
export function checkConcurrency(concurrency: number): void {
  if (Number.isSafeInteger(concurrency) && concurrency >= 1) return
  const shown = typeof concurrency === 'string' ? JSON.stringify(concurrency) : String(concurrency)
  throw new UsageError(`concurrency is ${shown}; it must be a whole number from 1`)
}

/** Throws `UsageError`. `close` is often a listener, and then gets the name of a signal or a similar argument. */
export function closeTimeoutOf(options: CloseWorkerOptions | boolean): number | undefined {
  if (options === true) return 0
  if (typeof options === 'number' && options > MAX_EXIT_CODE)
    throw new UsageError(`close takes an object of options; write close({ timeoutMs: ${String(options)} })`)
  if (typeof options !== 'object' || options === null) return undefined
  checkStrictly('close', options, { timeoutMs: true })
  const { timeoutMs } = options
  if (timeoutMs === undefined || (typeof timeoutMs === 'number' && timeoutMs >= 0)) return timeoutMs
  throw new UsageError(`timeoutMs is ${timeoutMs}; it must be a number of milliseconds from 0`)
}

/** Throws `UsageError` if a later worker asks for another node than the first has started. */
export function checkSameNode(first: NodeSettings, later: NodeSettings): void {
  for (const name of NODE_SETTINGS) {
    const used = first[name] ?? ({ lead: true, port: 0 } as NodeSettings)[name]
    if (later[name] === undefined || later[name] === used) continue
    throw new UsageError(
      `${name} is ${later[name]}, but the first worker of this connection has ${used ?? 'the default'}; give the option to that worker`,
    )
  }
}
