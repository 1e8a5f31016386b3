import type { ScheduleRecord } from '@conclave/recipes'
import { Command, Option } from 'commander'
import { addProgramOptions, ENVIRONMENT_HELP, pathArgument, type ProgramValues } from '../../guard/options.ts'
import { withSession } from '../../guard/with-session.ts'
import { aborted } from '../../interrupt.ts'
import { say, sayAt } from '../../terminal/output.ts'
import { wholeNumber } from '../../input/quantities.ts'

interface ScheduleValues extends ProgramValues {
  readonly timeZone?: string
  readonly maxMissed: number
  readonly attempts: number
}

/** `conclave schedule`: cron for many machines. */
export function scheduleCommand(): Command {
  return addProgramOptions(
    new Command('schedule')
      .argument('<times>', 'a cron expression: minute, hour, day of the month, month, day of the week')
      .addArgument(pathArgument("the schedule's znode path, such as /backup")),
  )
    .description('run a program on a cron schedule, with each run on one machine')
    .addOption(
      new Option('--time-zone <name>', "a time zone such as Europe/Berlin (default: this machine's)"),
    )
    .addOption(
      new Option('--max-missed <count>', 'how many of the most recent missed runs to catch up on')
        .default(1)
        .argParser(wholeNumber(0)),
    )
    .addOption(
      new Option('--attempts <count>', 'maximum attempts per run if its machine dies')
        .default(1)
        .argParser(wholeNumber(1)),
    )
    .addHelpText(
      'after',
      `${ENVIRONMENT_HELP}
CONCLAVE_SCHEDULED_TIME contains the time that the run was scheduled for.
Start the same command on every machine. It runs until Ctrl-C or SIGTERM.
To schedule a cluster task instead of a program, see 'conclave schedules'.

Example:
  $ conclave schedule --connect zk1:2181,zk2:2181 '0 3 * * *' /backup -- ./backup.sh`,
    )
    .action(schedule)
}

async function schedule(
  expression: string,
  path: string,
  program: readonly string[],
  { timeZone, maxMissed, attempts, ...options }: ScheduleValues,
  command: Command,
): Promise<void> {
  const { cron } = await import('@conclave/host/connect/cron')
  const times = cron(expression, { timeZone })
  const { Schedule, readSchedule } = await import('@conclave/recipes')
  const { runProgram } = await import('../../guard/run-program.ts')
  const { checkGuardedProgram } = await import('../../guard/check-program.ts')
  checkGuardedProgram(program)
  await withSession(options, command, async (zk, signals) => {
    const last = await readSchedule(zk, path)
    if (last !== null) say(describe(last))
    say(`The next run of ${path} is at ${new Date(times.next(Date.now())!).toISOString()}.`)
    await using runs = new Schedule(zk, path, {
      times,
      maxMissed,
      attempts,
      run: async ({ time, lease }) => {
        const env = { CONCLAVE_SCHEDULED_TIME: time.toISOString() }
        const end = await runProgram(zk, lease, { program, signals, env, graceMs: options.killAfter })
        if (end.lossReason !== undefined) {
          // Without the lease, no record can report this.
          sayAt('warn', `The program was ended: ${end.lossReason}.`)
          throw new Error(`the program was ended: ${end.lossReason}`)
        }
        if (end.exitCode !== 0) throw new Error(`exit code ${end.exitCode}`)
      },
    })
    runs.on('record', record => record.state !== 'waiting' && say(describe(record)))
    runs.on('refused', error => sayAt('error', `conclave: ${error.message}`))
    runs.start()
    await aborted(signals.stopping)
  })
}

function describe({ time, state, owner, error }: ScheduleRecord): string {
  if (state === 'waiting') return `Nothing has run since ${time}.`
  const result = state === 'running' ? 'runs' : state
  return `The run for ${time} ${result} on ${owner}${error === undefined ? '' : `: ${error}`}.`
}
