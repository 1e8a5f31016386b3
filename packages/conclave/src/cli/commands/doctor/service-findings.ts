import type { ZooKeeper } from '@conclave/client'
import { messageOf } from '@conclave/core'
import { describeServiceProblem, readServiceProblems, type ServiceProblem } from '@conclave/discovery'
import type { Examination } from './examination.ts'
import type { Finding } from './finding.ts'

const LOOPBACK = /^(?:127\.|localhost:|\[::1\]:)/

/** Finds the outages that the replicas and callers of services report. */
export async function examineServices(zk: ZooKeeper, signal: AbortSignal): Promise<Partial<Examination>> {
  try {
    return { findings: (await readServiceProblems(zk, signal)).map(findingOf) }
  } catch (error) {
    signal.throwIfAborted()
    return { notChecked: [`services: ${messageOf(error)}`] }
  }
}

function findingOf(problem: ServiceProblem): Finding {
  return {
    check: 'service',
    where: problem.service,
    problem: `In this service, ${describeServiceProblem(problem)}.`,
    advice: adviceFor(problem),
  }
}

function adviceFor({ kind, address, error }: ServiceProblem): string {
  if (error === undefined)
    return "Start a replica that calls serve() on its shards. If the service is retired, run 'conclave zk deleteall /service-shards/NAME'."
  if (kind === 'noOwner')
    return "Read the error in that process's log, and repair the shard's data or the code. The replica retries by itself."
  if (address === undefined)
    return "Read the error in that process's log, fix its cause, and restart the replicas. A program that catches this error must call lead() again, or exit."
  if (LOOPBACK.test(address))
    return 'Other hosts cannot call a loopback address. Let the replica listen on an address that they can reach, and register that address.'
  return "Open the replicas' own ports to their callers in the firewall, and check that the replica listens on this address."
}
