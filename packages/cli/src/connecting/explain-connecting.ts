import { isHubUrl } from '@conclave/client'
import { codeOf, formatEndpoint } from '@conclave/core'
import { askServer, EmbeddedEngine, type Asked } from '@conclave/launcher'
import type { ClientConfig } from '@conclave/host/base/client-config'
import { resolveTarget } from '@conclave/host/connect/connect'
import { describeMissingQuorum } from './missing-quorum.ts'
import { serversOf } from './servers-of.ts'
import { explainWait } from './explain-wait.ts'

/** A server that does not answer within this time, in milliseconds, is reported as unresponsive. */
const ANSWER_TIMEOUT_MS = 500

interface Servers extends Pick<ClientConfig, 'tls'> {
  readonly connect?: string | undefined
}

/** A server, and why it cannot open a session. `reason` is `undefined` if the server seems healthy. */
interface Obstacle {
  readonly server: string
  readonly reason: string | undefined
}

/**
 * Settles like the attempt to connect. If the attempt takes long because no server can open a session, tells the user
 * which servers these are, and why.
 */
export async function explainConnecting<T>({ connect, tls }: Servers, connecting: Promise<T>): Promise<T> {
  const askHubs = async (): Promise<string | undefined> => {
    const target = resolveTarget(connect)
    return isHubUrl(target) ? describeMissingQuorum(target) : undefined
  }
  const findReason = async (): Promise<string | undefined> => {
    const missingQuorum = await askHubs()
    if (missingQuorum !== undefined) return missingQuorum
    const target = resolveTarget(connect)
    const servers =
      target instanceof EmbeddedEngine
        ? await target.list()
        : await serversOf(target, tls, AbortSignal.timeout(ANSWER_TIMEOUT_MS))
    return describeObstacles(await Promise.all(servers.map(findObstacle)))
  }
  try {
    // A server that starts, or that is slow for a moment, soon has another reason.
    return await explainWait(connecting, findReason, { isRepeated: true })
  } catch (error) {
    const missingQuorum = codeOf(error) === 'CONNECTION_LOSS' ? await askHubs() : undefined
    throw missingQuorum === undefined ? error : Object.assign(error as Error, { message: missingQuorum })
  }
}

async function findObstacle(asked: Asked): Promise<Obstacle> {
  const server = formatEndpoint(asked)
  try {
    return { server, reason: await obstacleOf(asked) }
  } catch (error) {
    const code = codeOf(asked.hub === undefined ? error : (error as Error).cause)
    return { server, reason: code === undefined || code === 'TIMEOUT' ? 'no answer' : code }
  }
}

async function obstacleOf(asked: Asked): Promise<string | undefined> {
  const report = await askServer(asked, 'srvr', ANSWER_TIMEOUT_MS)
  if (report.includes('not currently serving requests')) return 'no quorum'
  if (!report.includes('Mode: standalone')) return undefined
  const isReadOnly = (await askServer(asked, 'isro', ANSWER_TIMEOUT_MS)) === 'ro'
  return isReadOnly ? 'it refuses writes; its disk may be full' : undefined
}

/** Returns `undefined` if any server seems healthy, or if no server is known yet. */
export function describeObstacles(obstacles: readonly Obstacle[]): string | undefined {
  if (obstacles.length === 0 || obstacles.some(({ reason }) => reason === undefined)) return undefined
  return `cannot connect yet to ${obstacles.map(({ server, reason }) => `${server} (${reason})`).join(', ')}`
}
