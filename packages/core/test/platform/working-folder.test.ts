import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { WorkingFolder } from '../../src/platform/agent/working-folder.ts'

test('working folder - names a program that has gone, and leaves one that it never saw to Node.js', async () => {
  await using release = temporaryFolder()
  const [folder, program] = [new WorkingFolder(), join(release.path, 'main.js')]
  expect(folder.locateProgram(program)).toBe(program)
  writeFileSync(program, '')
  expect(folder.locateProgram(program)).toBe(program)
  rmSync(program)
  expect(() => folder.locateProgram(program)).toThrow(`${program} is gone`)
  writeFileSync(program, '')
  expect(folder.locateProgram(program)).toBe(program)
})
