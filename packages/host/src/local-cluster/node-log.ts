import { inspect } from 'node:util'
import {
  AUDIT_MESSAGE,
  consoleLogger,
  forOneLine,
  isRecord,
  limitLogger,
  messageOf,
  nodeClock,
  type LogFields,
  type Logger,
} from '@conclave/core'
import { jsonLogger, logsJson } from '../base/json-log.ts'

/**
 * What the nodes of a local cluster write to standard error. `1`: their whole log, as JSON. `warn`: their warnings, errors
 * and audit lines, for people. `brief`: the first warning of each kind, except those that the reader of a job learns anyway.
 */
export const LOG_ENVIRONMENT_VARIABLE = 'CONCLAVE_LOG'

/** The outcomes and the progress of a job tell the same. */
const ABOUT_JOBS = ['an attempt has failed', 'more attempts have failed', 'tasks wait for a node']

/** Makes the nodes that this process starts show their warnings, unless the user has set the variable. */
export function showNodeWarnings(mode: 'warn' | 'brief'): void {
  process.env[LOG_ENVIRONMENT_VARIABLE] ??= mode
}

/** The `logger` option of a node, according to the environment. */
export function nodeLogger(): { readonly logger?: Logger } {
  const mode = process.env[LOG_ENVIRONMENT_VARIABLE]
  if (mode === '1') return { logger: consoleLogger('debug') }
  if (logsJson()) return { logger: jsonLogger() }
  if (mode === 'warn') return { logger: warningLogger() }
  return mode === 'brief' ? { logger: oncePerMessage(warningLogger(), [...ABOUT_JOBS, AUDIT_MESSAGE]) } : {}
}

/** Writes warnings, errors and audit lines to standard error, for people. Omits warnings that repeat too often. */
export function warningLogger({ showsTimes = false } = {}): Logger {
  // A full disk or a closed pipe must not end the node.
  if (process.stderr.listenerCount('error') === 0) process.stderr.on('error', () => {})
  const lines: Logger = {
    log(level, message, fields = {}) {
      if (message === AUDIT_MESSAGE) process.stderr.write(`${forOneLine(auditLineOf(fields))}\n`)
      if (level !== 'warn' && level !== 'error') return
      const line = `${level === 'warn' ? 'Warning' : 'Error'}: ${sentenceOf(message, showsTimes ? { ...fields, at: timeNow() } : fields)}`
      process.stderr.write(`${forOneLine(line)}\n`)
    },
  }
  return limitLogger(lines, nodeClock)
}

function timeNow(): string {
  return new Date(nodeClock.wallMs()).toISOString()
}

function auditLineOf({
  by,
  action,
  subject,
  at,
  nodeId: _node,
  fencingToken: _term,
  ...details
}: LogFields): string {
  const time = at ?? timeNow()
  return `Audit: ${sentenceOf([time, by, action, subject].map(messageOf).join(' '), details)}`
}

function sentenceOf(message: string, { workerId, nodeId = workerId, reason, ...rest }: LogFields): string {
  const details = Object.entries({
    node: nodeId,
    worker: workerId === nodeId ? undefined : workerId,
    ...rest,
  })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name} ${textOf(value)}`)
  const why = reason === undefined ? '' : `: ${messageOf(reason)}`
  return `${message}${why}${details.length === 0 ? '' : ` [${details.join(', ')}]`}`
}

function textOf(value: unknown): string {
  return isRecord(value) && !(value instanceof Error)
    ? inspect(value, { breakLength: Infinity })
    : messageOf(value)
}

function oncePerMessage(logger: Logger, omitted: readonly string[]): Logger {
  const told = new Set(omitted)
  return {
    log(level, message, fields) {
      if (!told.has(message)) logger.log(level, message, fields)
      told.add(message)
    },
  }
}
