// @module-tag linux

import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { ReplicaPorts } from '../../src/process/replica-ports.ts'

async function listenOnAnyPort() {
  const server = createServer()
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

test('replica ports - no other socket gets the port of a copy that does not listen yet', async () => {
  const ports = new ReplicaPorts(undefined)
  const given = new Set(await Promise.all(Array.from({ length: 200 }, () => ports.take())))
  const others = await Promise.all(Array.from({ length: 400 }, listenOnAnyPort))
  expect(given.size).toBe(200)
  expect(others.filter(port => given.has(port))).toEqual([])
})

test('replica ports - a port of the range is given once, until it is free again', async () => {
  const port = await new ReplicaPorts(undefined).take()
  const ports = new ReplicaPorts([port, port])
  expect(await ports.take()).toBe(port)
  expect(ports.count).toBe(1)
  await expect(ports.take()).rejects.toThrow(`no port from ${port} to ${port} is free`)
  ports.free(port)
  expect(await ports.take()).toBe(port)
})
