// The deployment that the agents' files in `data/agents` describe.

import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The files contain absolute paths, so the writer uses a folder that any machine can have. */
export const WRITTEN_ROOT = '/tmp/conclave-writer'
export const UP = ['up', 'ecosystem.config.cjs']

const APPS = {
  good: "console.log('the good release runs'); setInterval(() => {}, 1000)",
  bad: 'process.exit(1)',
}

/** Points `current` to a new release. Returns the options for a command in that folder. */
export function deploy(root, release) {
  const [folder, cwd] = [join(root, release), join(root, 'current')]
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{}')
  writeFileSync(join(folder, 'app.cjs'), APPS[release])
  writeFileSync(join(folder, UP[1]), "module.exports = { apps: [{ name: 'web', script: 'app.cjs' }] }")
  rmSync(cwd, { force: true })
  symlinkSync(release, cwd)
  return { cwd, env: { PWD: cwd, XDG_DATA_HOME: join(root, 'home') } }
}
