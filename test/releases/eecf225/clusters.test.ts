// @module-tag ci

import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { open } from '../open-data.ts'

test('overdue tasks of eecf225 - expire in the log and in the inbox, and add their failure tasks', async () => {
  await using data = await open('eecf225')
  await using node = await data.join('overdue')
  const { cluster } = node
  await eventually(async () => (await cluster.queue('alerts').stats()).succeeded === 2)
  expect(await cluster.queue('codes').stats()).toMatchObject({ expired: 2, succeeded: 0 })
})

test('job of eecf225 - waits for its task module, although a handler has the same name', async () => {
  await using data = await open('eecf225')
  const reasons: unknown[] = []
  const logger = { log: (_level, _message, fields) => void reasons.push(fields?.reason) }
  await using cluster = await connectCluster({ connect: data.connect, cluster: 'running', logger })
  await cluster.queue('q').work({ halts: () => ({ by: 'a handler' }) })
  await eventually(() =>
    reasons.includes("no node has a task module with 'halts'; to run a handler, write q#halts"),
  )

  await using _node = await data.join('running')
  const [{ id }] = (await cluster.status()).jobs
  const runners: string[] = []
  for await (const { value } of (await cluster.job(id)).results({ ordered: true })) runners.push(value.by)
  expect(runners).toEqual(['the release', 'the release', 'today', 'today'])
})
