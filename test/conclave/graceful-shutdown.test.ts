// @module-tag ci

import { fileURLToPath } from 'node:url'
import { inMemoryServer, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { hubScene } from '../hub/support/scene.ts'

const PROGRAM = fileURLToPath(new URL('./graceful-shutdown.mjs', import.meta.url))

async function run(connect: string, way: string) {
  const program = new TestProcess(process.execPath, [PROGRAM, connect, way])
  const { code } = await program.ended
  return { code, lines: program.stdout.split('\n').slice(0, -1), stderr: program.stderr }
}

test('closeOnSignal - each step of the shutdown can still add a task', async () => {
  await using scene = await hubScene()
  const lines = ['service leader', 'request', 'task', 'own function', 'lead resolves', 'election leader']
  expect(await run(scene.url, 'signal')).toEqual({ code: 0, lines, stderr: '' })
  expect(await (await scene.connect()).queue('log').stats()).toMatchObject({ waiting: 5 })
})

test('close - takes the same steps without a hub, and leaves nothing that keeps the process alive', async () => {
  await using server = await inMemoryServer()
  const lines = ['service leader', 'request', 'task', 'lead resolves', 'election leader']
  expect(await run(server.connectString, 'close')).toEqual({ code: 0, lines, stderr: '' })
})

test('closeOnSignal - the deadline ends a shutdown that hangs in each step, and frees the leadership', async () => {
  await using server = await inMemoryServer()
  server.stopClock()
  expect(await run(server.connectString, 'hang')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cut short after 100 ms'),
  })
  await using cluster = await connectCluster({ connect: server.connectString })
  expect(await cluster.election('billing').current()).toBeNull()
})

test('closeOnSignal - warns of the work that it cuts off, also without a logger', async () => {
  await using scene = await hubScene()
  const { code, stderr } = await run(scene.url, 'overdue')
  expect(code).toBe(0)
  expect(stderr).toMatch(
    /a lease ends before its function[^]*without the end of all requests[^]*without the program's own shutdown/,
  )
})
