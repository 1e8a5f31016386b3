import { hostname } from 'node:os'
import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { formatEndpoint, isLoopback, isUnixSocket, type Endpoint } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { isSameHost, readElection } from '@conclave/recipes'
import { tcpCheck } from '../health/checks.ts'
import { endpointOf, type Address } from '../provider/service-request.ts'
import { decodeInstance } from '../service-instance.ts'
import { decodeAddress } from '../service/leader-address.ts'
import { electionOf, identityOfError, serviceNameOf, type ErrorIdentity } from './problem-record.ts'
import type { Probe } from './reachability-machine.ts'

/** Allows for one lost SYN, which TCP sends again after a second. */
const CONNECT_TIMEOUT_MS = 1_900

const TIMED_OUT: ErrorIdentity = { name: 'Error', code: 'ETIMEDOUT' }
/** The leader is on another host, and a local process answers at its loopback address. */
const OTHER_HOST: ErrorIdentity = { name: 'Error', code: 'OTHER_HOST' }

/**
 * Resolves with the reason why a callee is unreachable, or with `undefined` if it is reachable or no longer listed. It reads the
 * listing from the servers, because a provider keeps lost instances for a while. Rejects if such a read fails.
 */
export async function probeCallee(
  zk: ZooKeeper,
  servicePath: string,
  { endpoint, instanceId, wasDeclined }: Probe,
  signal: AbortSignal,
): Promise<ErrorIdentity | undefined> {
  if (isUnixSocket(endpoint)) return undefined
  const error = await connectTo(zk, endpoint, signal)
  if (error === undefined && !(wasDeclined && isLoopback(endpoint.host))) return undefined
  const isCallee = (address: Address | undefined): boolean =>
    address !== undefined && formatEndpoint(endpointOf(address)) === formatEndpoint(endpoint)
  if (error !== undefined && instanceId !== undefined) {
    const instance = decodeInstance(await dataOf(zk, childPath(servicePath, instanceId), signal), instanceId)
    if (instance?.status === 'up' && isCallee(instance)) return error
  }
  const { leader } = (await readElection(zk, electionOf(serviceNameOf(servicePath)), { signal })) ?? {}
  if (!leader || !isCallee(decodeAddress(await dataOf(zk, leader.path, signal)))) return undefined
  return error ?? (leader.host === undefined || isSameHost(leader.host, hostname()) ? undefined : OTHER_HOST)
}

/** Opens and closes a TCP connection. Resolves with the reason of a failure. */
export async function connectTo(
  { platform }: ZooKeeper,
  endpoint: Endpoint,
  closing: AbortSignal,
): Promise<ErrorIdentity | undefined> {
  const giveUp = new AbortController()
  const abort = (): void => giveUp.abort()
  const timer = platform.clock.setTimer(CONNECT_TIMEOUT_MS, abort, { unref: true })
  closing.addEventListener('abort', abort)
  try {
    await tcpCheck(endpoint.host, endpoint.port)(giveUp.signal, platform)
    return undefined
  } catch (error) {
    return giveUp.signal.aborted ? TIMED_OUT : identityOfError(error)
  } finally {
    timer.cancel()
    closing.removeEventListener('abort', abort)
  }
}

async function dataOf(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<Buffer | null> {
  try {
    return (await zk.getData(path, { signal })).data
  } catch (error) {
    if (error instanceof NoNodeError) return null
    throw error
  }
}
