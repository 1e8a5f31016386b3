import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connectCluster, joinCluster, type TaskEvent } from '@conclave/cluster'
import { deferred, KeyRing, nodePlatform, type Endpoint } from '@conclave/core'
import { EmbeddedServerProcess, eventually, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'

type Tasks = typeof import('../support/tasks.js')

const tasks = new URL('../support/tasks.js', import.meta.url)

/** Resolves to the reason why a node ends a connection with this key. */
async function reasonToEnd(key: Uint8Array, endpoint: Endpoint, onConnect: () => void): Promise<string> {
  const ended = deferred<Error | undefined>()
  const connection = nodePlatform.keyedNetwork(new KeyRing([key])).connect(endpoint)
  connection.start({ onConnect, onData: () => {}, onClose: ended.resolve })
  return (await ended.promise)?.message ?? 'closed'
}

test('secret - it changes while a job runs, and the old one then opens no link', async () => {
  const server = await EmbeddedServerProcess.start()
  await using folder = temporaryFolder()
  const options = { connect: server.connectString, cluster: 'secret' }
  {
    await using first = await joinCluster({ ...options, tasks, slots: 1 })
    await using second = await joinCluster({ ...options, tasks, slots: 1 })
    await using cluster = await connectCluster<Tasks>(options)
    const [trace, end] = [join(folder.path, 'trace'), join(folder.path, 'end')]
    const job = await cluster.submit('runsUntil', [{ trace, end }])
    await eventually(() => existsSync(trace), { what: 'the task' })
    const events = job.events()
    const firstEvent = events.next()
    const { data: oldKey } = await cluster.zk.getData('/conclave/secret/secret')
    const connected = deferred()
    const ended = reasonToEnd(oldKey!, second.endpoint, connected.resolve)
    await connected.promise

    await cluster.rotateSecret()

    expect(await ended).toBe('closed')
    for (const { endpoint } of [first, second]) {
      const isRefused = async (): Promise<boolean> =>
        (await reasonToEnd(oldKey!, endpoint, () => {})).includes('unknown psk identity')
      await eventually(isRefused, { what: 'the end of the old secret' })
    }
    expect(await cluster.call('double', 2)).toBe(4)
    writeFileSync(end, '')
    for await (const { value } of job.results()) expect(value).toMatchObject({ pid: process.pid })
    expect((await firstEvent).value as TaskEvent).toMatchObject({ text: 'ended' })
    await events.return?.()
  }
  await server.close()
})
