import { duration } from '../frame/format.ts'

/** Formats a figure, or returns a dash if the server does not report the figure. */
export function orDash(value: number | null, format: (value: number) => string): string {
  return value === null ? '–' : format(value)
}

/** The server rounds latencies to whole milliseconds, but not their average. */
export function latency(ms: number): string {
  return ms === 0 ? '0 ms' : duration(ms)
}

/** The hint for a server that refuses these four-letter words. */
export function refusal(words: readonly string[]): string {
  return `It does not answer ${words.join(', ')}. Allow this with 4lw.commands.whitelist in zoo.cfg.`
}
