import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { checkedConnect } from '../../src/base/settings.ts'

test('settings - a folder keeps the space in its name if it exists', async () => {
  await using folder = temporaryFolder()
  const path = join(folder.path, 'data')
  expect(checkedConnect(`embedded:${path} `)).toBe(`embedded:${path}`)
  mkdirSync(`${path} `)
  expect(checkedConnect(`embedded:${path} `)).toBe(`embedded:${path} `)
})
