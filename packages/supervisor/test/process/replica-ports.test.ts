// @module-tag linux

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { ReplicaPorts } from '../../src/process/replica-ports.ts'

async function listenOnAnyPort() {
  const server = createServer()
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

async function takeMany(count: number) {
  const ports = new ReplicaPorts(undefined)
  const given = await Promise.all(Array.from({ length: count }, () => ports.take()))
  const freeAll = () => given.forEach(port => ports.free(port))
  onTestFinished(freeAll)
  return { given, freeAll }
}

test('replica ports - no other socket gets the port of a copy that does not listen yet', async () => {
  const given = new Set((await takeMany(200)).given)
  const others = await Promise.all(Array.from({ length: 400 }, listenOnAnyPort))
  expect(given.size).toBe(200)
  expect(others.filter(port => given.has(port))).toEqual([])
})

test('replica ports - two agents never get the same port of the default range', async () => {
  const [first, second] = [await takeMany(250), await takeMany(250)]
  expect(new Set([...first.given, ...second.given]).size).toBe(500)
})

test('replica ports - a port of the default range returns to all agents when it is free', async () => {
  const { given, freeAll } = await takeMany(1)
  const marks = () => readFileSync('/proc/net/unix', 'utf8')
  expect(marks()).toContain(`@conclave-replica-port-${given[0]}`)
  freeAll()
  expect(marks()).not.toContain(`@conclave-replica-port-${given[0]}`)
})

test('replica ports - a port of the range is given once, until it is free again', async () => {
  const [port] = (await takeMany(1)).given
  const ports = new ReplicaPorts([port, port])
  expect(await ports.take()).toBe(port)
  expect(ports.count).toBe(1)
  await expect(ports.take()).rejects.toThrow(`no port from ${port} to ${port} is free`)
  ports.free(port)
  expect(await ports.take()).toBe(port)
})
