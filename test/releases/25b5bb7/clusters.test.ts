// @module-tag ci

import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { runConclave } from '../../support/conclave.ts'
import { dataOf, open } from '../open-data.ts'
import { printed, TODAY } from '../../support/stage.ts'
import { deploy, UP, WRITTEN_ROOT } from './shop.mjs'

function conclave(args: readonly string[], options: object) {
  const child = new TestProcess(
    process.execPath,
    [join(TODAY, 'packages/conclave/bin/conclave.js'), ...args],
    options,
  )
  return Object.assign(child, { [Symbol.asyncDispose]: () => child.terminate() })
}

/** Copies a file of the release's agent for a deployment in `root`. Its name is a hash of `key` and the link. Returns its text. */
function relocate(root: string, key: string, extension: string): string {
  const nameAt = (at: string): string =>
    createHash('sha256').update(`${key}${at}/current`).digest('hex').slice(0, 16) + extension
  const written = readFileSync(join(dataOf('25b5bb7'), 'agents', nameAt(WRITTEN_ROOT)), 'utf8')
  const [folder, text] = [join(root, 'home/conclave/.agents'), written.replaceAll(WRITTEN_ROOT, root)]
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, nameAt(root)), text)
  return text
}

test('service problems of 25b5bb7 - name the rejected lead and the failed shard', async () => {
  await using data = await open('25b5bb7')
  const { stdout } = await runConclave([
    'status',
    '--json',
    '--connect',
    data.connect,
    '--cluster',
    'programs',
  ])
  const { serviceProblems } = JSON.parse(stdout)
  expect(serviceProblems.map(({ kind }) => kind).sort()).toEqual(['noLeader', 'noOwner'])
  for (const problem of serviceProblems)
    for (const part of ['rooms', 'writer:', 'E_WRITER']) expect(JSON.stringify(problem)).toContain(part)
})

test("agent's files of 25b5bb7 - keep the last good release and the data folder", async () => {
  await using folder = temporaryFolder()
  const root = realpathSync(folder.path)
  relocate(root, 'default\nweb\n', '.json')
  const dataFolder = relocate(root, '', '.data')
  deploy(root, 'good')
  await using up = conclave(UP, deploy(root, 'bad'))
  await printed(up, 'the good release runs')
  expect(existsSync(join(dataFolder, 'version-2'))).toBe(true)
})
