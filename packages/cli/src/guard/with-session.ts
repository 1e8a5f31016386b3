import type { ZooKeeper } from '@conclave/client'
import { AGENT_LINK_VARIABLE, nodeClock, sleep, UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { connectionOf } from '../input/connection-options.ts'
import { Exit } from '../exit.ts'
import { verboseLogger } from '../input/options.ts'
import type { ProgramValues } from './options.ts'
import { SignalRelay } from './signals.ts'

/**
 * `--kill-after` can be at most this fraction of the session timeout. The client proves its session three times in this
 * timeout, so a longer time could end the program between two proofs.
 */
const MAX_GRACE_PART = 0.4

/** After `giveUp`, the servers have this time to confirm the end of the session, in milliseconds. */
const LATE_CLOSE_MS = 200

/**
 * Connects, and runs `work`. If a signal ends a wait, the exit code is that of the signal. `giveUp` ends the attempt to
 * connect, and the wait for servers at the end.
 */
export async function withSession(
  values: ProgramValues,
  command: Command,
  work: (zk: ZooKeeper, signals: SignalRelay) => Promise<void>,
  giveUp?: AbortSignal,
): Promise<void> {
  // Only on Linux does an agent find the program, which has its own group. Elsewhere it must not end this session.
  if (process.platform !== 'linux') delete process.env[AGENT_LINK_VARIABLE]
  const signals = new SignalRelay(values.stopChildrenAfter)
  const signal = signals.stopping
  const { ZooKeeper } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('../connecting/explain-connecting.ts')
  const connection = connectionOf(values)
  const { connect, ...options } = connection
  try {
    const connecting = ZooKeeper.connect(connect, {
      ...options,
      ...verboseLogger(command),
      signal: giveUp === undefined ? signal : AbortSignal.any([signal, giveUp]),
    })
    const zk = await explainConnecting(connection, connecting)
    try {
      checkGrace(values.killAfter, zk.session.negotiatedTimeoutMs)
      await work(zk, signals)
    } finally {
      const closing = zk.close()
      await (giveUp?.aborted === true ? Promise.race([closing, sleep(nodeClock, LATE_CLOSE_MS)]) : closing)
    }
  } catch (error) {
    throw signal.aborted && !(error instanceof Exit) ? new Exit(signals.exitCode) : error
  }
}

function checkGrace(graceMs: number | undefined, sessionTimeoutMs: number): void {
  const maxMs = sessionTimeoutMs * MAX_GRACE_PART
  if (graceMs === undefined || graceMs <= maxMs) return
  throw new UsageError(
    `--kill-after can be at most ${maxMs / 1_000} s with a session timeout of ${sessionTimeoutMs / 1_000} s`,
  )
}
