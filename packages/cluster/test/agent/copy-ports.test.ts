// @module-tag linux

import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { CopyPorts } from '../../src/agent/copy-ports.ts'

async function listenOnAnyPort() {
  const server = createServer()
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

test('copy ports - no other socket gets the port of a copy that does not listen yet', async () => {
  const ports = new CopyPorts(undefined)
  const given = new Set(await Promise.all(Array.from({ length: 200 }, () => ports.take())))
  const others = await Promise.all(Array.from({ length: 400 }, listenOnAnyPort))
  expect(given.size).toBe(200)
  expect(others.filter(port => given.has(port))).toEqual([])
})

test('copy ports - a port of the range is given once, until it is free again', async () => {
  const port = await new CopyPorts(undefined).take()
  const ports = new CopyPorts([port, port])
  expect(await ports.take()).toBe(port)
  expect(ports.hasSpare).toBe(false)
  await expect(ports.take()).rejects.toThrow(`no port from ${port} to ${port} is free`)
  ports.free(port)
  expect(await ports.take()).toBe(port)
})
