import { existsSync } from 'node:fs'
import { isStillRunning, nodeClock, sleep, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { describeEntry, type AgentEntry } from '@conclave/host/daemon/entries/agent-entries'
import { ask } from '@conclave/host/daemon/control/control-client'
import { describeNoMatch, findAgents, type AgentValues } from '../../agents/find-agents.ts'
import { explainWait } from '../../connecting/explain-wait.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { addProgramName } from '../../input/program-name.ts'
import { interruptSignal } from '../../interrupt.ts'
import { say, warn } from '../../terminal/output.ts'

const POLL_MS = 20

/** `conclave down`: ends the agents of a folder on this host. */
export function downCommand(): Command {
  return addProgramName(
    addConnectionOptions(new Command('down')),
    "end the agent of this program (default: this folder's agents)",
  )
    .description("end 'conclave up' on this host, and wait until its replicas have shut down")
    .addOption(clusterOption())
    .addHelpText('after', '\nExamples:\n  $ conclave down\n  $ conclave down --name web')
    .action((_word: unknown, options: AgentValues, command: Command) => down(options, command))
}

async function down(options: AgentValues, command: Command): Promise<void> {
  const { name } = options
  const signal = interruptSignal()
  const agents = await findAgents(options, command, true)
  // Ending nothing is no failure, so a script may run this before each `up`.
  if (agents.length === 0) return say(`Nothing to end: ${await describeNoMatch(name)}.`)
  const shared = agents.find(
    ({ programs, alias, folders }) =>
      name !== undefined && alias !== name && programs.length > 1 && existsSync(folders[0]!),
  )
  if (shared !== undefined)
    throw new UsageError(
      `one agent runs ${describeEntry(shared)}; stop one app with 'conclave stop --name ${name}', or run 'conclave down' without a name in that folder`,
    )
  await Promise.all(agents.map(entry => end(entry, signal)))
}

async function end(entry: AgentEntry, signal: AbortSignal): Promise<void> {
  await ask(entry, { type: 'down' }, { signal })
  const ending = async (): Promise<void> => {
    while (isStillRunning(entry.process)) await sleep(nodeClock, POLL_MS, signal)
  }
  await explainWait(ending(), async () => `the replicas of ${describeEntry(entry)} are still shutting down`, {
    patienceMs: 5_000,
  })
  say(`Ended the agent of ${describeEntry(entry)}.`)
  if (entry.isService) warn("systemd may start this agent again; 'systemctl stop' ends it for good")
}
