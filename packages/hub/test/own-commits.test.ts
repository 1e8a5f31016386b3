// @module-tag ci

import { join } from 'node:path'
import { ZooKeeper } from '@conclave/client'
import { nodeDisk, nodeNetwork, onNextTurn, type Connection, type Disk, type Network } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memoryClient } from '../src/server/memory-client.ts'

const nextTurn = () => new Promise<void>(onNextTurn)

/** A server and a client in one process, as in a hub. The log's syncs are counted, and can fail. */
async function start() {
  const folder = temporaryFolder()
  const dataDir = join(folder.path, 'data')
  const log = { syncs: 0, failure: undefined as Error | undefined }
  const open: Disk['open'] = async (path, mode) => {
    const file = await nodeDisk.open(path, mode)
    if (!path.endsWith('tmp.log') && !path.includes('probe')) return file
    return {
      write: (bytes, position) => file.write(bytes, position),
      writeSync: (bytes, position) => file.writeSync(bytes, position),
      read: (into, position) => file.read(into, position),
      truncate: length => file.truncate(length),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
      // Like an inline sync, this sync needs no turn of the event loop.
      async sync() {
        log.syncs++
        if (log.failure !== undefined) throw log.failure
      },
    }
  }
  let accept!: (connection: Connection) => void
  const listen: Network['listen'] = (endpoint, onConnection) =>
    nodeNetwork.listen(endpoint, (accept = onConnection))
  const platform = { disk: { ...nodeDisk, open }, network: { ...nodeNetwork, listen } }
  const server = await EmbeddedServer.start({ dataDir, port: 0, tickTimeMs: 200, platform })
  const { connect, ...options } = memoryClient(server.endpoint, dataDir, accept)
  const zk = await ZooKeeper.connect(connect, options)
  await zk.create('/leader')
  await nextTurn()
  return {
    zk,
    log,
    commit: (path: string) =>
      zk.multi([
        { op: 'check', path: '/leader', expectedVersion: 0 },
        { op: 'create', path },
      ]),
    async [Symbol.asyncDispose]() {
      await zk.close()
      await server.close()
      await folder.remove()
    },
  }
}

test('own commit - is synced before the next turn of the event loop', async () => {
  await using hub = await start()
  const before = hub.log.syncs
  const turn = new Promise(resolve => onNextTurn(() => resolve(hub.log.syncs - before)))
  await hub.commit('/a')
  expect(await turn).toBe(1)
})

test('own commit - a chain of commits lets the event loop turn', async () => {
  await using hub = await start()
  const commits = Array.from({ length: 40 }, (_, i) => `/n${i}`)
  let done = 0
  const chain = (async () => {
    for (const path of commits) {
      await hub.commit(path)
      done++
    }
  })()
  await nextTurn()
  expect(done).toBeLessThanOrEqual(1)
  await chain
})

test('own commit - its reply follows its watch event', async () => {
  await using hub = await start()
  const seen: string[] = []
  await hub.zk.exists('/a', { watch: ({ type }) => void seen.push(type) })
  await nextTurn()
  await hub.commit('/a')
  expect(seen).toEqual(['nodeCreated'])
})

test('own commit - a deposed leader writes nothing', async () => {
  await using hub = await start()
  await hub.zk.delete('/leader')
  await nextTurn()
  await expect(hub.commit('/a')).rejects.toMatchObject({ code: 'NO_NODE', index: 0 })
  expect(await hub.zk.exists('/a')).toBe(null)
})

test('own commit - a failed sync is not acknowledged, and leaves no znode', async () => {
  await using hub = await start()
  await hub.commit('/kept')
  await nextTurn()
  hub.log.failure = Object.assign(new Error('input/output error'), { code: 'EIO' })
  await expect(hub.commit('/lost')).rejects.toMatchObject({ outcome: 'unknown' })
  hub.log.failure = undefined
  await eventually(() => hub.commit('/later'))
  const { children } = await hub.zk.getChildren('/')
  expect(children.toSorted()).toEqual(['kept', 'later', 'leader', 'zookeeper'])
})
