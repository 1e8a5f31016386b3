import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { matchFiles } from '../../../packages/cli/dist/input/match-files.js'
import { AWKWARD_NAMES } from '../../support/awkward-names.ts'

function folderWith(files: readonly string[]) {
  const folder = temporaryFolder()
  for (const file of files) {
    mkdirSync(dirname(join(folder.path, file)), { recursive: true })
    writeFileSync(join(folder.path, file), '')
  }
  return folder
}

test('files - a literal path or folder works, whatever its characters', async () => {
  await using folder = folderWith(AWKWARD_NAMES.flatMap(name => [`${name}/${name}`, `${name}/a.md`]))
  for (const base of [folder.path, relative('.', folder.path)]) {
    for (const name of AWKWARD_NAMES) {
      const [file, other] = [`${base}/${name}/${name}`, `${base}/${name}/a.md`]
      expect(await matchFiles([file])).toEqual([file])
      expect(await matchFiles([`${base}/${name}/*.md`])).toEqual([other])
      expect(await matchFiles([`${base}/${name}`])).toEqual([file, other].sort())
    }
  }
})

test.each([
  ['* (1).txt', ['a (1).txt']],
  ['*{x,y}.txt', ['c{x,y}.txt']],
  ['*.(js|ts)', ['d.js', 'd.ts']],
  ['d.{js,md}', ['d.js']],
  ['**/e.*', ['deep/e.md']],
])('files - the pattern %s', async (pattern, expected) => {
  await using folder = folderWith(['a (1).txt', 'a 1.txt', 'c{x,y}.txt', 'd.js', 'd.ts', 'deep/e.md'])
  expect(await matchFiles([`${folder.path}/${pattern}`])).toEqual(
    expected.map(name => `${folder.path}/${name}`),
  )
})

test('files - only on Windows, a pattern may have backslashes and any letter case', async () => {
  await using folder = folderWith(['Photos/a.JPG'])
  await expect(matchFiles([`${folder.path}/p*/*.jpg`])).rejects.toThrow('no file matches')
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'win32' })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  expect(await matchFiles([`${folder.path}\\p*\\*.jpg`])).toEqual([`${folder.path}/Photos/a.JPG`])
})
