import { Command, Option } from 'commander'
import { count } from '@conclave/host/base/wording'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import type { Examination } from './examination.ts'
import type { Finding } from './finding.ts'
import { Exit, ExitCode } from '../../exit.ts'
import { interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { verboseLogger } from '../../input/options.ts'
import { say, toJson } from '../../terminal/output.ts'
import { joinShown, paint, shown, type Shown } from '../../terminal/shown.ts'
import { wholeNumber } from '../../input/quantities.ts'

interface DoctorValues extends ConnectionValues {
  readonly maxZnodes: number
  readonly readOnly?: true
  readonly json?: true
}

/** `conclave doctor`: problems of servers and znodes, and what to do about them. */
export function doctorCommand(): Command {
  return addConnectionOptions(new Command('doctor'))
    .description('check servers, hubs, clusters and znodes for problems, and suggest fixes')
    .addOption(
      new Option('--max-znodes <count>', 'maximum number of znodes to check')
        .default(10_000)
        .argParser(wholeNumber(1)),
    )
    .option('--read-only', 'make no writes, which skips the clock skew check')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Exits with code 1 if it finds problems, and 0 otherwise. Warnings do not count.

Example:
  $ conclave doctor --connect zk1:2181,zk2:2181,zk3:2181`,
    )
    .action(doctor)
}

async function doctor(options: DoctorValues, command: Command): Promise<void> {
  const { examine } = await import('./examine.ts')
  const { maxZnodes, readOnly = false, json = false } = options
  const found = await examine(connectionOf(options), {
    maxZnodes,
    readOnly,
    usesNames: process.stdout.isTTY && !json,
    signal: interruptSignal(),
    ...verboseLogger(command),
  })
  const described = [...describe(found.findings, 'bad'), ...describe(found.warnings ?? [], 'warning')]
  const output = await LineWriter.open(undefined)
  if (json) await output.write(toJson(found))
  else if (described.length > 0) await output.write(joinShown(described, '\n'))
  await output.end()
  if (!json) summarize(found)
  if (found.findings.length > 0) throw new Exit(ExitCode.failure)
}

/** Formats each finding: its location, then the problem and the advice. */
function describe(findings: readonly Finding[], tone: 'bad' | 'warning'): readonly Shown[] {
  return findings.map(({ where, problem, advice }) => shown`${paint(where, tone)}\n  ${problem}\n  ${advice}`)
}

function summarize({ servers, znodes, findings, warnings = [], notChecked }: Examination): void {
  for (const reason of notChecked) say(`Not checked: ${reason}.`)
  const counts = [
    findings.length === 0 ? 'no problems' : count(findings.length, 'problem'),
    ...(warnings.length === 0 ? [] : [count(warnings.length, 'warning')]),
  ]
  const result = counts.join(' and ')
  say(`Checked ${count(servers.length, 'server')} and ${count(znodes, 'znode')}: ${result}.`)
}
