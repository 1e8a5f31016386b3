import { writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { existingTaskModule } from '../../src/modules/thread-imports.ts'

test('task modules - ./tasks.js finds ./tasks.ts, but only if there is no ./tasks.js', async () => {
  await using folder = temporaryFolder()
  const moduleAt = (name: string): URL => pathToFileURL(`${folder.path}/${name}`)
  expect(existingTaskModule(moduleAt('tasks.js'))).toEqual(moduleAt('tasks.js'))
  writeFileSync(moduleAt('tasks.ts'), '')
  expect(existingTaskModule(moduleAt('tasks.js'))).toEqual(moduleAt('tasks.ts'))
  writeFileSync(moduleAt('tasks.js'), '')
  expect(existingTaskModule(moduleAt('tasks.js'))).toEqual(moduleAt('tasks.js'))
})
