import { forTerminal } from '@conclave/core'
import { logsJson } from '@conclave/host/base/json-log'
import { say } from './output.ts'

/** Shows the progress of a job. */
export interface Progress {
  update(done: number, failed: number): void
  /** Writes a line to standard error, above the bar. */
  interrupt(line: string): void
  /** Removes the bar from the screen. */
  stop(): void
}

/** Without a terminal, the first line comes after this time, and then at most one line in each such period. */
const LINE_EVERY_MS = 5_000

/** Shows a bar if standard error is a terminal. Otherwise, prints a plain line every few seconds. */
export async function showProgress(total: number): Promise<Progress> {
  return process.stderr.isTTY && !logsJson() ? bar(total) : lines(total)
}

/** The width of the numbers after the bar, for jobs with up to 999,999 tasks. */
const FIGURES_WIDTH = 55

async function bar(total: number): Promise<Progress> {
  const { SingleBar } = await import('cli-progress')
  const bar = new SingleBar({
    format: '{bar} {percentage} % | {value} of {total} tasks | {failed} failed | {eta_formatted} left',
    barCompleteChar: '█',
    barIncompleteChar: '░',
    // A line that is too long would be cut off, so the bar leaves room for the figures.
    barsize: Math.min(40, Math.max(5, (process.stderr.columns ?? 80) - FIGURES_WIDTH)),
    hideCursor: true,
    clearOnComplete: true,
    stream: process.stderr,
  })
  bar.start(total, 0, { failed: 0 })
  return {
    update: (done, failed) => bar.update(done, { failed }),
    interrupt: line => process.stderr.write(`\r\u001b[K${forTerminal(line)}\n`),
    stop: () => bar.stop(),
  }
}

function lines(total: number): Progress {
  let lastMs = performance.now()
  return {
    update(done, failed) {
      const nowMs = performance.now()
      if (nowMs - lastMs < LINE_EVERY_MS) return
      lastMs = nowMs
      say(`${done} of ${total} tasks done${failed === 0 ? '' : `, ${failed} failed`}`)
    },
    interrupt: line => (logsJson() ? say(line) : process.stderr.write(`${forTerminal(line)}\n`)),
    stop: () => {},
  }
}
