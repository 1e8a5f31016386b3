#!/usr/bin/env node
import { isDailyCommand, loadCachedProgram } from './cli/cached-program.ts'

const { run } = isDailyCommand(process.argv.slice(2))
  ? loadCachedProgram(process.argv[2]!)
  : await import('./cli/run.ts')
await run()
