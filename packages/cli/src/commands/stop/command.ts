import type { ClusterStatus } from '@conclave/cluster'
import type { Command } from 'commander'
import { explainWait } from '../../connecting/explain-wait.ts'
import { toggleCommand, untilStatus, type Toggled } from '../../connecting/toggle-program.ts'
import { say } from '../../terminal/output.ts'

/** `conclave stop`: stops a named program on all hosts. Its agents keep running. */
export function stopCommand(): Command {
  return toggleCommand('stop', stop).description(
    "stop a program's replicas on all hosts until 'conclave start'; it keeps its target",
  )
}

async function stop({ cluster, name, signal }: Toggled): Promise<void> {
  let hosts: readonly string[] = []
  const isDone = (status: ClusterStatus): true | undefined => {
    hosts = runningHosts(status, name)
    return hosts.length === 0 || undefined
  }
  await explainWait(
    untilStatus(cluster, isDone, signal),
    async () => `${name} is still shutting down on ${hosts.join(', ')}`,
    { patienceMs: 5_000 },
  )
  say(
    `${name} is stopped. 'conclave start --name ${name}' runs it again. To deploy a change first, run 'conclave restart --name ${name}'.`,
  )
}

/** The hosts whose agents have not yet seen the stop, or still have a process of the program. */
function runningHosts({ agents }: ClusterStatus, name: string): readonly string[] {
  return agents
    .filter(
      ({ program, isStopped, copies }) =>
        program === name &&
        (!isStopped || copies.some(({ state }) => state !== 'down' && state !== 'drained')),
    )
    .map(({ host }) => host)
}
