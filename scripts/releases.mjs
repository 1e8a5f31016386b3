// Builds a release from the history of this repository, for the tests with the tag `previous-release` and for benchmarks.

import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/** The commit of each release, oldest first. Tests open the data of all, but run only the last. */
export const RELEASES = {
  '0.1.0': 'a387db4',
  '0.2.0': '3a6d54c',
  '0.3.0': 'a778c4c',
  '0.4.0': '701fe708',
  '0.5.0': 'b0f98af',
  '0.6.0': 'eecf225',
  '0.7.0': '1b21cb6',
  '0.8.0': '25b5bb7',
  '0.9.0': '118ab70',
  '0.10.0': '5672282',
}

export const PREVIOUS_VERSION = Object.keys(RELEASES).at(-1)
export const PREVIOUS_RELEASE = RELEASES[PREVIOUS_VERSION]

const run = promisify(execFile)
const root = fileURLToPath(new URL('..', import.meta.url))

/** Returns the folder of a built checkout. The folder appears whole, so several processes may ask at once. */
export async function builtRelease(commit) {
  const folder = join(root, '.cache', 'releases', commit)
  if (existsSync(folder)) return folder
  const draft = `${folder}.${randomUUID()}`
  mkdirSync(draft, { recursive: true })
  try {
    await build(commit, draft)
    if (!existsSync(folder)) renameSync(draft, folder)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return folder
}

async function build(commit, folder) {
  const archive = join(folder, 'sources.tar')
  await run('git', ['archive', '--output', archive, commit], { cwd: root }).catch(cause => {
    throw new Error(`this clone lacks the commit ${commit}; fetch the whole history`, { cause })
  })
  await run('tar', ['-xf', archive], { cwd: folder })
  // Without its checks, the compiler writes the same files in a third of the time.
  const settings = join(folder, 'tsconfig.base.json')
  writeFileSync(settings, readFileSync(settings, 'utf8').replace('"strict":', '"noCheck": true, "strict":'))
  // Tests and benchmarks run only the packages of a release.
  const projects = join(folder, 'tsconfig.json')
  const { references, ...rest } = JSON.parse(readFileSync(projects, 'utf8'))
  const packages = references.filter(({ path }) => path.startsWith('packages/'))
  writeFileSync(projects, JSON.stringify({ ...rest, references: packages }))
  const env = {
    // The configuration of Vitest hides the certificates that npm needs behind a proxy.
    NODE_EXTRA_CA_CERTS: process.env.NPM_EXTRA_CA_CERTS,
    // The clone has just installed nearly the same packages. Asking the registry about each again takes minutes.
    npm_config_prefer_offline: 'true',
    ...process.env,
  }
  await run(process.execPath, ['scripts/ensure.mjs'], { cwd: folder, env })
}
