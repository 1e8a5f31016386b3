import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { THIS_BUILD } from '../cluster/builds.ts'

/** Returns the path of a program of `scripts/programs.mjs`, and unpacks the program if it is missing. */
export function providedProgram(name: string): string {
  const path = join(THIS_BUILD, '.cache/programs', name, 'run', name)
  if (!existsSync(path))
    execFileSync(process.execPath, [join(THIS_BUILD, 'scripts/programs.mjs'), name], { stdio: 'inherit' })
  return path
}
