import { prepareWindows } from '@conclave/host/windows/windows-groups'
import { main } from './main.ts'
import { report } from './terminal/report.ts'

/** Runs the command of this process, and then ends the process. */
export async function run(): Promise<void> {
  // `LineWriter` reports these errors. Every command writes its data with it.
  process.stdout.on('error', () => {})
  // A user's module can throw where no command can catch it.
  process.on('uncaughtException', error => process.exit(report(error, process.argv.includes('--verbose'))))
  prepareWindows()
  process.exitCode = await main(process.argv)
  // A user's module, such as a configuration schema, can keep the process alive. So flush the output, then exit.
  process.stdout.write('', () => process.stderr.write('', () => process.exit()))
}
