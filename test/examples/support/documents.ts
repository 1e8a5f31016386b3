import { execFileSync } from 'node:child_process'
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { installExample, type InstalledExample } from '../../../bench/support/examples.ts'
import { folderOf } from '../../../scripts/programs.mjs'

export const NEEDS = ['postgres', 'pg', 'yjs']

/** Installs `examples/documents`, and builds it with the command of its README. */
export async function installDocuments(): Promise<InstalledExample> {
  const example = await installExample('documents')
  const cwd = example.folder
  symlinkSync(join(folderOf('yjs'), 'node_modules/.bin'), join(cwd, 'node_modules/.bin'))
  const [, build] = /^npm (.*)/m.exec(readFileSync(join(cwd, 'README.md'), 'utf8'))!
  execFileSync('npm', build!.split(' '), {
    cwd,
    stdio: 'pipe',
    env: { ...process.env, npm_config_update_notifier: 'false' },
  })
  return example
}
