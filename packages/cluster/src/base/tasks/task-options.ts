/** The delay between attempts at a task. It doubles each time, with jitter between 50% and 100% of its value. */
export interface TaskBackoff {
  /** The longest wait before the second attempt. */
  readonly delayMs: number
  /** The upper limit of the delay. Default one hour, or `delayMs` if that is longer. */
  readonly maxDelayMs?: number | undefined
  /** With `false`, each delay is exact. Default `true`. */
  readonly jitter?: boolean | undefined
}

/** At most `max` tasks start in any period of `durationMs`. */
export interface RateLimit {
  readonly max: number
  readonly durationMs: number
}

/** Whether this is a list of labels of a worker, such as `['gpu']`. */
export function isLabels(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every(label => typeof label === 'string' && label !== '')
}
