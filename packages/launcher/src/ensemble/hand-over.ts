import { isUnixSocket, nodeClock, sleep, UsageError } from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { askServer } from '../embedded/ask.ts'
import { describeServer, type FoundServer } from '../embedded/find.ts'
import { savedSettings, type StartSettings } from '../embedded/settings.ts'
import { startServer } from '../embedded/start.ts'
import { stopServer } from '../embedded/stop.ts'
import type { Caller } from '../caller.ts'

/** By default, no session lasts longer without a connection. So its client reconnects within this time, or has gone. */
const MAX_WAIT_MS = 40_000

/** How often to ask the server for its sessions, in milliseconds. */
const POLL_MS = 50

/** A server that does not answer within this time is stuck. */
const ANSWER_TIMEOUT_MS = 2_000

/** How a server was started. Throws `UsageError` if the settings are unknown. */
export function settingsOfServer(folder: string, found: FoundServer): StartSettings {
  const { address } = found
  if (address !== undefined && isUnixSocket(address)) return { cwd: folder, socket: true }
  const saved = address === undefined ? undefined : savedSettings(folder, address)
  if (saved !== undefined) return saved
  throw new UsageError(
    `it is not known how the server on ${folder} was started (${describeServer(found)}): stop it first; its sessions then end`,
  )
}

/**
 * Restarts an embedded server, so that its clients get the session passwords that Apache's servers expect. Resolves when all
 * clients have reconnected, or their sessions have expired.
 */
export async function handOverSessions(
  folder: string,
  found: FoundServer,
  { settings, signal, tell }: Caller & { readonly settings: StartSettings },
): Promise<FoundServer> {
  tell('Clients reconnect now, and get session passwords that Apache ZooKeeper accepts.')
  await stopServer(found, signal)
  const address = await startServer(folder, { ...settings, apachePasswords: true }, { signal, tell })
  const deadlineMs = nodeClock.nowMs() + MAX_WAIT_MS
  while (!(await areAllConnected(address)) && nodeClock.nowMs() < deadlineMs) {
    await sleep(nodeClock, POLL_MS, signal)
  }
  return { identity: address, address }
}

async function areAllConnected(address: ServerAddress): Promise<boolean> {
  const answer = await askServer(address, 'mntr', ANSWER_TIMEOUT_MS).catch(() => '')
  const figure = (name: string): number =>
    Number(new RegExp(`^${name}\t(\\d+)`, 'm').exec(answer)?.[1] ?? NaN)
  // The number of connections would also count probes, and clients that have not got their password yet.
  return figure('zk_global_sessions') <= figure('zk_connected_sessions')
}
