import { eventually } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import { ask } from './scene.ts'

/** A CommonJS web server whose `/health` always works. */
export const answering = (status: number): string =>
  `require('http').createServer(({ url }, response) => response.writeHead(url === '/health' ? 200 : ${status}).end())
    .listen(process.env.PORT, '127.0.0.1')`

/** Asks for the paths in turn, until the test ends. */
export function sendSteadily(port: number, paths: readonly string[] = ['page']) {
  let sent = 0
  let isOver = false
  const send = async (): Promise<boolean> => {
    for (const path of paths) await ask(port, path).catch(() => {})
    sent++
    return isOver
  }
  const sending = eventually(send, { everyMs: 10, timeoutMs: 600_000 })
  const stop = async (): Promise<void> => {
    isOver = true
    await sending
  }
  onTestFinished(stop)
  return {
    stop,
    async next(count: number): Promise<void> {
      const goal = sent + count
      await eventually(() => sent >= goal)
    },
  }
}
