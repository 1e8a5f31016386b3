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
  return check('format', 'prettier/bin/prettier.cjs', [...flags, 'package.json', ...paths])
}

/** The files that differ from the upstream branch, or from the last commit. Prettier needs a minute for all files. */
export function changedFiles() {
  const git = (...words) => spawnSync('git', words, { cwd: root, encoding: 'utf8' }).stdout ?? ''
  const base = git('merge-base', 'HEAD', '@{upstream}').trim() || 'HEAD'
  const names =
    git('diff', '-z', '--name-only', '--relative', base) +
    git('ls-files', '-z', '--others', '--exclude-standard')
  return names
    .split('\0')
    .filter(name => name !== '' && lstatSync(join(root, name), { throwIfNoEntry: false })?.isFile())
}

function check(name, binary, args) {
  const options = { cwd: root, stdio: 'inherit' }
  const { status } = spawnSync(process.execPath, [join(root, 'node_modules', binary), ...args], options)
  return { passed: 0, failures: status === 0 ? [] : [`${name}: see above`] }
}
