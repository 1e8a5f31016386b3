#!/usr/bin/env node
import { main } from './cli/main.ts'
import { report } from './cli/terminal/report.ts'
import { prepareWindows } from './api/windows/windows-groups.ts'

// `LineWriter` reports these errors. Every command writes its data with it.
process.stdout.on('error', () => {})
// A user's module can throw where no command can catch it.
process.on('uncaughtException', error => process.exit(report(error, process.argv.includes('--verbose'))))
prepareWindows()
process.exitCode = await main(process.argv)
// A user's module, such as a configuration schema, can keep the process alive. So flush the output, then exit.
process.stdout.write('', () => process.stderr.write('', () => process.exit()))
