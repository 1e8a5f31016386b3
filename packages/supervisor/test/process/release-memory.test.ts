import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ReleaseFiles } from '../../src/process/release-files.ts'
import { lastGoodFolderOf, memoryFileOf } from '../../src/process/release-memory.ts'

test('release memory - an agent neither follows nor replaces a file of a newer format, and warns', async () => {
  const folder = temporaryFolder()
  const { path } = folder
  onTestFinished(async () => (vi.unstubAllEnvs(), await folder.remove()))
  vi.stubEnv('XDG_DATA_HOME', path)
  const errors: unknown[] = []
  const options = { name: 'web', command: ['true'], rollback: true } as const
  const files = new ReleaseFiles(options, 'default', {
    log: (_level, _message, fields) => errors.push(fields?.['error']),
  })
  const [link, onDisk] = [files.folder.path, files.onDisk().path]
  const file = memoryFileOf('default', 'web', link)
  const text = JSON.stringify({ format: 2, link, good: path, rejected: [onDisk] })
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)

  await files.prepare()
  expect([files.first({}).release.path, lastGoodFolderOf(link)]).toEqual([onDisk, undefined])
  expect(errors).toEqual([expect.stringContaining('has format version 2')])
  expect(readFileSync(file, 'utf8')).toBe(text)
})
