// The node of `queue.work` has a thread of its own, which asks the application for each option that is a function.

import { join } from 'node:path'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder, testCertificates } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'

test("handlers - use the application's servers, renewed certificates, valueStore and logger", async () => {
  await using folder = temporaryFolder()
  const { authority, stranger, client, server: certificate } = testCertificates()
  await using server = await EmbeddedServer.start({
    dataDir: join(folder.path, 'data'),
    port: 0,
    secure: { onPlainPort: true, tls: { ca: authority.cert, ...certificate, clientAuth: 'require' } },
  })
  const [outdated, values, logs] = [[] as string[], new Map<string, Uint8Array>(), [] as string[]]
  const port = Number(server.connectString.split(':').at(-1))
  await using cluster = await connectCluster({
    connect: { resolve: async () => [{ host: '127.0.0.1', port }] },
    sessionTimeoutMs: 40_000,
    tls: () => ({ ...client, ca: [Buffer.from(outdated.pop() ?? authority.cert)] }),
    logger: { log: (_level, message) => void logs.push(message) },
    valueStore: {
      put: async (key, bytes) => void values.set(key, bytes),
      get: async key => values.get(key),
      delete: async key => void values.delete(key),
    },
  })
  const task = await cluster.queue('q').add('shout', 'a'.repeat(300_000), { attempts: 1 })
  outdated.push(stranger.cert)
  await cluster.queue('q').work((text: string) => text.toUpperCase(), { valuesFolder: folder.path })
  expect((await task.result()) === 'A'.repeat(300_000)).toBe(true)
  expect([...values.keys()].join()).toContain('result')
  await eventually(() => logs.some(message => message.includes('lead')))
})
