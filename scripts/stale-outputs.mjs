// `tsc -b` keeps the output of a deleted source. The tests of the architecture would read it.

import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** Only the compiler writes declarations, so the bundles stay. */
export function removeStaleOutputs(packageFolder) {
  const dist = join(packageFolder, 'dist')
  for (const path of readdirSync(dist, { recursive: true })) {
    if (!path.endsWith('.d.ts')) continue
    const name = path.slice(0, -'.d.ts'.length)
    if (['.ts', '.tsx'].some(ending => existsSync(join(packageFolder, 'src', name + ending)))) continue
    for (const ending of ['.d.ts', '.js', '.js.map']) rmSync(join(dist, name + ending), { force: true })
  }
}
