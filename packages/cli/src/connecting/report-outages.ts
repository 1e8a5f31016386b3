import type { ZooKeeper } from '@conclave/client'
import { nodeClock, type Timer } from '@conclave/core'
import { say, sayAt } from '../terminal/output.ts'

/** A restarted server, or another server of the ensemble, usually answers within this time, in milliseconds. */
const PATIENCE_MS = 1_000

/** Tells the user once that the servers cannot be reached, and once that they are back. */
export function reportOutages(zk: ZooKeeper, interrupted: AbortSignal): void {
  let timer: Timer | undefined
  let isTold = false
  const stop = zk.on('state', ({ state }) => {
    if (state === 'connected') {
      timer?.cancel()
      timer = undefined
      if (isTold) say('The servers are back.')
      isTold = false
    } else if (state === 'suspended') {
      timer ??= nodeClock.setTimer(PATIENCE_MS, tell, { unref: true })
    }
  })
  const tell = (): void => {
    isTold = true
    sayAt('warn', 'The servers cannot be reached: waiting for them.')
  }
  interrupted.addEventListener('abort', () => {
    stop()
    timer?.cancel()
  })
}
