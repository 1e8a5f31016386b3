import { limitLogger, type Clock, type Logger } from '@conclave/core'
import type { HttpRequest } from './request.ts'

const PERIOD_MS = 3_600_000
const MAX_REMEMBERED = 10_000
const MAX_CHARS = 100

/**
 * Logs clients that have sent no token, because an empty list does not tell them. Spring Cloud omits its token at every health
 * check, so each address and endpoint appears once per hour.
 */
export class MissingTokens {
  readonly #logger: Logger
  readonly #clock: Clock
  readonly #logged = new Set<string>()
  #periodEndMs = -Infinity

  constructor(logger: Logger, clock: Clock) {
    this.#clock = clock
    // A line that the limit drops is not remembered, so the client's next request gets its turn.
    const log: Logger['log'] = (level, message, fields) => {
      this.#logged.add(JSON.stringify(fields))
      logger.log(level, message, fields)
    }
    this.#logger = limitLogger({ log }, clock)
  }

  report({ method, path, remoteAddress }: HttpRequest): void {
    const nowMs = this.#clock.nowMs()
    if (nowMs >= this.#periodEndMs || this.#logged.size >= MAX_REMEMBERED) {
      this.#logged.clear()
      this.#periodEndMs = nowMs + PERIOD_MS
    }
    // The rest of a path can be the id of a session.
    const fields = {
      address: remoteAddress,
      request: `${method} ${path.split('/', 4).join('/')}`.slice(0, MAX_CHARS),
    }
    if (this.#logged.has(JSON.stringify(fields))) return
    this.#logger.log('warn', 'a request has no token, so it sees and changes nothing', fields)
  }
}
