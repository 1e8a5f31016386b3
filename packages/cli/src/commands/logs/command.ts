import { Command, Option } from 'commander'
import { describeEntry, readEntries, type AgentEntry } from '@conclave/host/daemon/entries/agent-entries'
import { ask } from '@conclave/host/daemon/control/control-client'
import { describeNoMatch, findAgents, noAgent, type AgentValues } from '../../agents/find-agents.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { addProgramName } from '../../input/program-name.ts'
import { wholeNumber } from '../../input/quantities.ts'
import { interruptSignal } from '../../interrupt.ts'
import { readUnitEntries } from '../../systemd/unit-agents.ts'
import { say } from '../../terminal/output.ts'
import { hasOnlySavedLogs, showSavedLogs, tellOfEarlierCrashes } from './saved.ts'

interface LogsValues extends AgentValues {
  readonly lines: number
  readonly follow?: true
  readonly saved?: true
}

/** `conclave logs`: the output that the agents of this host have in their memory, or have saved. */
export function logsCommand(): Command {
  return addProgramName(addConnectionOptions(new Command('logs')), 'the program (default: all)')
    .description("show the recent output of this host's replicas, including the last crash")
    .addOption(clusterOption())
    .addOption(
      new Option('-n, --lines <count>', 'how many lines to show of each program')
        .default(30)
        .argParser(wholeNumber(0)),
    )
    .option('-f, --follow', 'keep showing new output, until Ctrl-C')
    .addOption(
      new Option(
        '--saved',
        "show a detached agent's log files, with timestamps (default: only if no agent runs)",
      ).conflicts('follow'),
    )
    .addHelpText('after', '\nExample:\n  $ conclave logs --name web --follow')
    .action((_word: unknown, options: LogsValues, command: Command) => logs(options, command))
}

/** The user's own agents come before those of systemd's units. */
async function findRunningAgents(options: LogsValues, command: Command): Promise<readonly AgentEntry[]> {
  const find = async (entries: readonly AgentEntry[]): Promise<readonly AgentEntry[]> =>
    hasOnlySavedLogs(options, command, entries) ? [] : findAgents(options, command, false, entries)
  const own = await find(readEntries())
  return own.length > 0 ? own : find(await readUnitEntries())
}

async function logs(options: LogsValues, command: Command): Promise<void> {
  const readerGone = new AbortController()
  const signal = AbortSignal.any([interruptSignal(), readerGone.signal])
  const agents = options.saved ? [] : await findRunningAgents(options, command)
  if (agents.length === 0) {
    if (showSavedLogs(options, command)) return
    throw noAgent(
      options.saved
        ? "no saved log matches; only 'conclave up --detach' saves logs"
        : await describeNoMatch(options.name),
    )
  }
  const named = agents.filter(({ programs }) => programs.length > 0)
  if (named.length === 0) {
    const { log } = agents[0]!
    throw noAgent(
      `only a program with a --name has logs; ${describeEntry(agents[0]!)} writes to ${log ?? 'the output of its agent'}`,
    )
  }
  const onOutput = (bytes: Buffer): void =>
    void process.stdout.write(bytes, error => error && readerGone.abort())
  const follows = options.follow === true
  await Promise.all(
    named.map(async entry => {
      const name = entry.programs.find(each => each === options.name)
      await ask(entry, { type: 'logs', name, lines: options.lines, follows }, { onOutput, signal })
      if (follows && !signal.aborted) say(`The agent of ${describeEntry(entry)} has ended.`)
      if (!follows) tellOfEarlierCrashes(entry, name)
    }),
  )
}
