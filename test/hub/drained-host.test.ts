// @module-tag ci

import { hostname } from 'node:os'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { conclave, start } from './support/command.ts'
import { hubScene, TASKS } from './support/scene.ts'

test("drained host - the hub's own host becomes empty, and the hub keeps its term", async () => {
  await using scene = await hubScene()
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  await using _up = start(['up', '-n', '1', '--tasks', fileURLToPath(TASKS)], { CONCLAVE_CONNECT: scene.url })
  const cluster = await scene.connect()
  await eventually(async () => (await cluster.status()).workers.length === 1)
  const { leader } = await cluster.status()

  expect(await conclave(['drain', hostname()], { CONCLAVE_CONNECT: scene.url })).toMatchObject({
    code: 1,
    output: expect.stringMatching(/^conclave: .* needs 'operate'\n$/),
  })

  await using drainOfHub = start(['drain', leader.nodeId], operator)
  await eventually(() => drainOfHub.stderr.includes('no other node can take over'))
  // The leader publishes that a worker is empty only after it has examined the hub's drain too.
  const [{ nodeId }] = (await cluster.status()).workers
  await using _second = start(['up', '-n', '1', '--tasks', fileURLToPath(TASKS)], {
    CONCLAVE_CONNECT: scene.url,
  })
  await eventually(async () => (await cluster.status()).workers.length === 2)
  expect(await conclave(['drain', nodeId], operator)).toMatchObject({ code: 0 })

  const { code, output } = await conclave(['drain', hostname()], operator)
  expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining('is empty') })
  expect(output).not.toContain('take over')
  expect((await cluster.status()).leader).toEqual(leader)
})
