// The static checks. The build before each test command has already checked the types.

import { spawnSync } from 'node:child_process'
import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../workspaces.mjs'

export function lint() {
  return check('lint', 'oxlint/bin/oxlint', ['--type-aware', '--deny-warnings'])
}

export function checkFormat(paths) {
  const flags = ['--check', '--log-level=warn', '--ignore-unknown']
  const existing = paths.filter(path => {
    const found = lstatSync(join(root, path), { throwIfNoEntry: false })
    return found !== undefined && !found.isSymbolicLink()
  })
  return check('format', 'prettier/bin/prettier.cjs', [...flags, 'package.json', ...existing])
}

function check(name, binary, args) {
  const options = { cwd: root, stdio: 'inherit' }
  const { status } = spawnSync(process.execPath, [join(root, 'node_modules', binary), ...args], options)
  return { passed: 0, failures: status === 0 ? [] : [`${name}: see above`] }
}
