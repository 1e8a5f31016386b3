import { processName } from '@conclave/core'
import { Command } from 'commander'
import { Exit } from '../../exit.ts'
import { explainWait, untilExpiry } from '../../connecting/explain-wait.ts'
import { addProgramOptions, ENVIRONMENT_HELP, pathArgument, type ProgramValues } from '../../guard/options.ts'
import { withSession } from '../../guard/with-session.ts'
import { say, sayAt } from '../../terminal/output.ts'

/** `conclave elect`: a program that runs on one machine of many. */
export function electCommand(): Command {
  return addProgramOptions(
    new Command('elect').addArgument(pathArgument("the election's znode path, such as /billing")),
  )
    .description('run a program on exactly one machine, with automatic failover')
    .addHelpText(
      'after',
      `${ENVIRONMENT_HELP}
Start the same command on every machine. It exits when the program does, with the same exit code.

Example:
  $ conclave elect --connect zk1:2181,zk2:2181 /billing -- node billing.js`,
    )
    .action(elect)
}

async function elect(
  path: string,
  program: readonly string[],
  options: ProgramValues,
  command: Command,
): Promise<void> {
  const { LeaderElection } = await import('@conclave/recipes')
  const { runProgram } = await import('../../guard/run-program.ts')
  const { checkGuardedProgram } = await import('../../guard/check-program.ts')
  checkGuardedProgram(program)
  await withSession(options, command, async (zk, signals) => {
    const election = new LeaderElection(zk, path, { data: `${processName()} ${program[0]}` })
    for (;;) {
      const lease = await explainWait(election.campaign({ signal: signals.stopping }), async () => {
        const leader = await election.current()
        return leader === null ? undefined : untilExpiry(`${String(leader.data)} runs for ${path}`, zk)
      })
      say(`This machine runs ${path} (fencing token ${lease.fencingToken}).`)
      const end = await runProgram(zk, lease, { program, signals, graceMs: options.killAfter })
      // The end of the session also ends the leadership.
      if (end.lossReason === undefined) throw new Exit(end.exitCode)
      sayAt('warn', `The program was ended: ${end.lossReason}. This machine is a candidate again.`)
      await lease.release()
    }
  })
}
