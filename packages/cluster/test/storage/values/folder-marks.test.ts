// @module-tag ci

import { SimulatedDisk } from '@conclave/testing'
import { expect, test } from 'vitest'
import { LOOK_MS } from '../../../src/storage/values/copies-machine.ts'
import { SILENT_MS } from '../../../src/storage/values/folder-marks.ts'
import { ValueScene } from '../../support/value-scene.ts'

/** Two clusters with one id on one host. The servers of the copy know the marks that the original has at first. */
async function startPair() {
  const [original, copy, disk] = [await ValueScene.start(), await ValueScene.start(), new SimulatedDisk()]
  const advance = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 1_000)
      for (const scene of [original, copy]) await scene.coordination.advance(1_000)
  }
  const { files } = await original.join('a', { disk })
  await original.store('a', 'shared')
  await advance(2_000)
  const { zk, layout } = original.source
  for (const name of (await zk.getChildren(layout.valueMarks)).children)
    await copy.source.zk.ensurePath(`${layout.valueMarks}/${name}`)
  return {
    original,
    copy,
    disk,
    advance,
    count: async () => (await files.names()).length,
    [Symbol.asyncDispose]: async () => {
      for (const scene of [original, copy]) await scene[Symbol.asyncDispose]()
    },
  }
}

test.for([
  ['copy', 'original'],
  ['original', 'copy'],
] as const)(
  'marks - a file that the %s has given up stays until the %s has, too',
  async ([first, second]) => {
    await using pair = await startPair()
    await pair[first].removeJob()
    await pair.copy.join('a', { disk: pair.disk })
    await pair.advance(SILENT_MS + 2 * LOOK_MS)
    expect(await pair.count()).toBe(1)
    await pair[second].removeJob()
    await pair.advance(2 * LOOK_MS)
    expect(await pair.count()).toBe(0)
  },
)

test('marks - the files of a killed original stay, and the later files of its copy go', async () => {
  await using pair = await startPair()
  const { original, copy, disk } = pair
  await original.store('a', 'later')
  await pair.advance(1_000)
  await original.node('a').crash()
  await copy.removeJob()
  await copy.join('a', { disk })
  await pair.advance(SILENT_MS + LOOK_MS)
  await copy.store('a', 'of the copy')
  expect(await pair.count()).toBe(3)
  await pair.advance(2 * LOOK_MS)
  expect(await pair.count()).toBe(2)
})

test.for([
  ['leave', 1_000],
  ['crash', SILENT_MS + LOOK_MS],
] as const)('marks - after a %s, the next node sweeps, and only its own mark remains', async ([end, ms]) => {
  await using pair = await startPair()
  const { original, disk } = pair
  await original.node('a')[end]()
  await original.removeJob()
  const { values } = await original.join('a2', { disk })
  await pair.advance(ms)
  const { children } = await original.source.zk.getChildren(original.source.layout.valueMarks)
  expect([await pair.count(), children.length, await disk.list(`${values.folder}-marks`)]).toEqual([
    0,
    1,
    children,
  ])
})
