// @module-tag ci

import { readRejections } from '@conclave/recipes'
import { Config, connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { runConclave } from '../../support/conclave.ts'
import { open } from '../open-data.ts'
import { PROGRAMS } from './expect-additions.ts'

test('targets of 1b21cb6 - are listed, and can be changed and removed', async () => {
  await using data = await open('1b21cb6')
  await using cluster = await connectCluster({ connect: data.connect, cluster: 'programs' })
  expect((await cluster.status()).programs).toMatchObject(PROGRAMS)
  await cluster.scale(null, { name: 'web' })
  await cluster.scale(2, { name: 'worker' })
  expect((await cluster.status()).programs).toMatchObject([{ name: 'worker', target: { min: 2, max: 2 } }])
})

test('rejection of 1b21cb6 - names its process and its reason', async () => {
  await using data = await open('1b21cb6')
  const config = new Config(data.zk, 'app/limits')
  expect(await readRejections(data.zk, config.path, (await config.get())!.version)).toEqual({
    count: 1,
    processes: [{ process: expect.stringMatching(/^writer:\d+$/), reason: 'max: expected a number' }],
  })
})

test('candidate of 1b21cb6 - names its process', async () => {
  await using data = await open('1b21cb6')
  const { stdout } = await runConclave(['locks', '--connect', data.connect])
  expect(stdout).toMatch(/reports.*writer:\d+/s)
})
