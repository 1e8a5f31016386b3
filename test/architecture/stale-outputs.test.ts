// @module-tag quick

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { removeStaleOutputs } from '../../scripts/stale-outputs.mjs'

test('build - removes the output of a deleted source, and nothing else', async () => {
  await using folder = temporaryFolder()
  const outputsOf = (name: string) => [`${name}.d.ts`, `${name}.js`, `${name}.js.map`]
  const kept = ['bundle.js', ...outputsOf('code'), ...outputsOf('view')]
  for (const [path, names] of [
    ['src/part', ['code.ts', 'view.tsx']],
    ['dist/part', [...kept, ...outputsOf('deleted')]],
  ] as const) {
    mkdirSync(join(folder.path, path), { recursive: true })
    for (const name of names) writeFileSync(join(folder.path, path, name), '')
  }
  removeStaleOutputs(folder.path)
  expect(readdirSync(join(folder.path, 'dist/part')).sort()).toEqual(kept)
})
