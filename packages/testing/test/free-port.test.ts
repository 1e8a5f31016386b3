import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { freePort } from '../src/index.ts'

async function listenOn(port: number) {
  const server = createServer()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  await once(server.close(), 'close')
}

test('freePort - never repeats a port on which nobody listens yet', async () => {
  for (let round = 0; round < 10; round++) {
    const ports = await Promise.all(Array.from({ length: 90 }, freePort))
    expect(new Set(ports).size).toBe(90)
  }
})

test('freePort - leaves the port to the caller, and marks its block for other processes', async () => {
  const port = await freePort()
  await listenOn(port)
  await expect(listenOn(port + 9)).rejects.toMatchObject({ code: 'EADDRINUSE' })
})

test('freePort - keeps no process alive, and never runs out of ports', { tags: ['ci'] }, async () => {
  const servers = () => process.getActiveResourcesInfo().filter(kind => kind === 'TCPServerWrap').length
  const before = servers()
  // `fetch` refuses 10080 and several lower ports.
  for (let count = 0; count < 2_001; count++) expect(await freePort()).toBeGreaterThan(10_080)
  await expect.poll(servers).toBeLessThanOrEqual(before)
})
