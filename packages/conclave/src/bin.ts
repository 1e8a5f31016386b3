#!/usr/bin/env node
import { isDailyCommand, loadCachedProgram } from '@conclave/cli/cached-program'

const { run } = isDailyCommand(process.argv.slice(2))
  ? loadCachedProgram(process.argv[2]!)
  : await import('@conclave/cli/run')
await run()
