// @module-tag linux

import { createHash } from 'node:crypto'
import { mkdirSync, realpathSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { defaultDataFolder } from '../src/default-data-folder.ts'

function project(folder: string) {
  const [real, link] = ['shop', 'link'].map(name => join(realpathSync.native(folder), name)) as [
    string,
    string,
  ]
  mkdirSync(real)
  symlinkSync(real, link, 'junction')
  const ofOldRelease = (path: string) =>
    join(
      folder,
      'conclave',
      `${basename(path)}-${createHash('sha256').update(path).digest('hex').slice(0, 8)}`,
    )
  return { real, link, ofOldRelease, dataOf: from => defaultDataFolder(from, { XDG_DATA_HOME: folder }) }
}

test('data folder - each spelling of a project gives the folder that 0.5.0 gave its true name', async () => {
  await using folder = temporaryFolder()
  const { real, link, dataOf, ofOldRelease } = project(folder.path)
  expect([real, link].map(dataOf)).toEqual([ofOldRelease(real), ofOldRelease(real)])
})

test('data folder - the data of another spelling are found, and then also by the true name', async () => {
  await using folder = temporaryFolder()
  const { real, link, dataOf, ofOldRelease } = project(folder.path)
  mkdirSync(ofOldRelease(link), { recursive: true })
  for (const from of [link, real, link])
    expect(realpathSync(dataOf(from))).toBe(realpathSync(ofOldRelease(link)))
})

test('data folder - a warning names a second folder of the project', async () => {
  await using folder = temporaryFolder()
  const { real, link, dataOf, ofOldRelease } = project(folder.path)
  for (const path of [real, link]) mkdirSync(ofOldRelease(path), { recursive: true })
  const warning = new Promise<Error>(resolve => process.once('warning', resolve))
  expect(dataOf(link)).toBe(ofOldRelease(real))
  expect((await warning).message).toContain(`embedded:${ofOldRelease(link)}`)
})
