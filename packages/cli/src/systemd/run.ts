import { spawnSync } from 'node:child_process'
import { messageOf } from '@conclave/core'
import { Exit, ExitCode } from '../exit.ts'
import { sayAt } from '../terminal/output.ts'

/** Returns the output of a system command. Throws `Exit` if it fails. */
export function run(command: string, ...args: string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (status === 0) return stdout.trim()
  sayAt(
    'error',
    `conclave: '${[command, ...args].join(' ')}' has failed: ${error ? messageOf(error) : stderr.trim()}`,
  )
  throw new Exit(ExitCode.failure)
}
