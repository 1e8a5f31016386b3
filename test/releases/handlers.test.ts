// @module-tag release-0-4-0

import { eventually } from '@conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { mixedCluster, TODAY } from './mixed-cluster.ts'

let old: string

beforeAll(async () => void (old = await builtRelease('701fe708')))

test('handlers - a leader of 0.4.0 passes plain names on, and keeps a map for a leader of today', async () => {
  await using scene = await mixedCluster()
  const leader = await scene.join(old, 'a')
  await using oldProgram = await scene.connectWith(old)
  const options = { lead: false, valuesFolder: scene.folder }
  await oldProgram.queue('q').work({ who: () => 'old' }, options)
  const queue = scene.cluster.queue('q')
  const askAll = async (_, { map }) => {
    const values = new Set()
    for await (const { value } of (await map('all', 'who', Array(20).fill(1))).results()) values.add(value)
    return [...values]
  }
  await queue.work({ askAll, who: () => 'new', 'user/created #1': (_, { task }) => task }, options)
  const mapping = await queue.add('askAll')
  expect(await (await queue.add('user/created #1')).result()).toBe('user/created #1')
  await eventually(async () => (await oldProgram.status()).jobs[0]?.state === 'submitted')

  await scene.join(TODAY, 'b')
  await leader.terminate()
  expect([await mapping.result(), await scene.cluster.call('who')]).toEqual([['new'], 'new'])
})
