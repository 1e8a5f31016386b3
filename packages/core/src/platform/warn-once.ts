import { silentLogger, type Logger } from '../logger.ts'
import { warnAloud } from './warn-aloud.ts'

/**
 * The most warnings that a process remembers. The messages have no bound, because a web service may pass the
 * query of a request as options.
 */
const MAX_WARNINGS = 100
const warned = new WeakMap<Logger, Set<string>>()

/** Tells the programmer of a mistake once. Without a logger, this is a warning of the process. @internal */
export function warnOnce(message: string, logger: Logger = silentLogger): void {
  const messages = warned.get(logger) ?? new Set()
  if (messages.has(message) || messages.size === MAX_WARNINGS) return
  warned.set(logger, messages.add(message))
  warnAloud(logger, message)
}
