import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connectCluster, joinCluster } from '@conclave/cluster'
import { nodeNetwork, type Network } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { afterAll, expect, test } from 'vitest'
import { Hosts } from '../support/hosts.ts'

const folder = temporaryFolder()

/** A busy machine takes many seconds to start several commands. */
const START_MS = 60_000

afterAll(() => folder.remove())

test('hosts - by default, a node listens on the address of its connection to the servers', async () => {
  const server = await EmbeddedServer.start({ dataDir: join(folder.path, 'one host'), port: 0 })
  // Linux accepts the whole of 127.0.0.0/8, so this address can stand for that of a network card.
  const network: Network = {
    ...nodeNetwork,
    connect: endpoint =>
      Object.defineProperty(nodeNetwork.connect(endpoint), 'localAddress', { value: '127.0.0.2' }),
  }
  const options = { connect: server.connectString, slots: 1 }
  for (const [given, host] of [
    [{}, '127.0.0.1'],
    [{ platform: { network } }, '127.0.0.2'],
    [{ platform: { network }, host: '127.0.0.3' }, '127.0.0.3'],
    [{ platform: { network }, host: '0.0.0.0', advertisedHost: 'public.example.org' }, 'public.example.org'],
  ] as const) {
    await using node = await joinCluster({ workWhileLeading: false, ...options, ...given })
    expect(node.endpoint.host).toBe(host)
  }
  await server.close()
})

test('hosts - a single node works although it cannot reach its own advertised address', async () => {
  const server = await EmbeddedServer.start({ dataDir: join(folder.path, 'behind NAT'), port: 0 })
  const connect = server.connectString
  const tasks = new URL('../support/tasks.js', import.meta.url)
  const hosts = { host: '0.0.0.0', advertisedHost: 'nowhere.invalid' }
  await using _node = await joinCluster({ connect, tasks, slots: 1, ...hosts })
  await using cluster = await connectCluster<typeof import('../support/tasks.js')>({ connect })
  const job = await cluster.submit('double', [21])
  for await (const { value } of job.results()) expect(value).toBe(42)
  await server.close()
})

/** Waits for a text on standard error. If the command ends first, its whole output is in the error. */
async function toldBy(command: TestProcess, text: string): Promise<void> {
  await eventually(() => command.stderr.includes(text) || !command.isRunning, { timeoutMs: START_MS })
  expect(command.stderr).toContain(text)
}

async function twoHosts(): Promise<void> {
  using hosts = new Hosts(2)
  const tasks = join(folder.path, 'tasks.mjs')
  writeFileSync(tasks, 'export const double = text => text + text')
  const servers = ['--connect', '10.9.0.1:2181', '--session-timeout', '30s']
  const running = [
    hosts.conclave(0, 'server', '--data-dir', join(folder.path, 'two hosts'), '--host', '10.9.0.1'),
  ]
  const start = async (host: 0 | 1, id: string, ...args: string[]): Promise<void> => {
    const options = ['--tasks', tasks, '--id', id, '--slots', '1', ...args]
    const node = hosts.conclave(host, 'join', '--no-work-while-leading', ...servers, ...options)
    running.push(node)
    await toldBy(node, `${id} is a`)
  }
  try {
    await start(0, 'leader')
    await Promise.all([start(1, 'worker'), start(1, 'hidden', '--host', '127.0.0.1')])
    const reason = /the leader cannot reach hidden at 127\.0\.0\.1:\d+: connect ECONNREFUSED/
    let status = ''
    const isShown = async (): Promise<boolean> => {
      const shown = hosts.conclave(1, 'status', ...servers)
      await shown.ended
      status = shown.stdout
      return reason.test(status)
    }
    await eventually(isShown, { what: 'the hidden worker in the status', timeoutMs: START_MS })
    expect(status).toMatch(/worker {2}10\.9\.0\.2:\d+/)
    const inputs = join(folder.path, 'tasks.mjs')
    const run = hosts.conclave(1, 'run', 'tasks#double', ...servers, '--input', inputs, '--envelope')
    expect(await run.ended).toMatchObject({ code: 0 })
    expect(run.stderr).toMatch(reason)
    expect(JSON.parse(run.stdout)).toMatchObject({ worker: 'worker' })
  } finally {
    await Promise.all(running.reverse().map(command => command.terminate()))
  }
}

// Any user can run the test above, which covers the choice of the address.
test(
  'hosts - a worker on another host gets the tasks, and one out of reach is shown with its address',
  { tags: ['root'] },
  twoHosts,
)
