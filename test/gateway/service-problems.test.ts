import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { eventually, inMemoryServer, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { startGateway } from '@conclave/gateway'
import { expect, onTestFinished, test } from 'vitest'
import { addressOf, CONCLAVE, Hosts } from '../../bench/support/hosts.ts'
import { conclave } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'

const REPLICA = fileURLToPath(new URL('./support/calling-replica.mjs', import.meta.url))
const NFT = fileURLToPath(new URL('../../.cache/programs/nftables/run/nft', import.meta.url))
const SLOWLY = { everyMs: 500, timeoutMs: 90_000 }

const printed = (child: TestProcess, wanted: string) =>
  eventually(() => child.stdout.includes(wanted), { ...SLOWLY, everyMs: 50 })

function startReplica(connect: string, options: object) {
  const env = { CONCLAVE_CONNECT: connect }
  const replica = new TestProcess(process.execPath, [REPLICA, JSON.stringify(options)], { env })
  onTestFinished(() => replica.kill())
  return replica
}

async function withHub() {
  const scene = await hubScene({ dashboard: { port: 0 } })
  onTestFinished(() => scene[Symbol.asyncDispose]())
  const reader = await scene.hub.addSecret({ name: 'ops', scope: 'read' })
  return { connect: scene.url, reader, url: scene.hub.dashboard!.url, token: new URL(reader).password }
}

async function withoutHub() {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const cluster = await connectCluster({ connect: server.connectString })
  onTestFinished(() => cluster.close())
  const gateway = await startGateway(cluster)
  onTestFinished(() => gateway.close())
  return {
    connect: server.connectString,
    reader: server.connectString,
    url: gateway.url,
    token: gateway.token,
  }
}

test.each([
  ['a hub', withHub],
  ['no hub', withoutHub],
])('service problems - each view shows that lead has rejected in all replicas, with %s', async (_, start) => {
  const { connect, reader, url, token } = await start()
  const read = async (path: string) =>
    (await fetch(new URL(`/api/v1${path}`, url), { headers: { authorization: `Bearer ${token}` } })).text()
  const run = (...args: string[]) => conclave(args, { CONCLAVE_CONNECT: reader })
  const replicas = [1, 2].map(() => startReplica(connect, { name: 'shop', rejects: true }))
  for (const replica of replicas) await printed(replica, 'rejected')
  const both = new RegExp(`lead\\(\\) has rejected in \\S+, \\S+ \\(RangeError E_MIGRATION\\)`)
  await eventually(async () => expect(await read('/cluster')).toMatch(both), SLOWLY)
  expect(JSON.parse(await read('/cluster')).troubles).toMatchObject([
    { kind: 'serviceLeaderless', severity: 'critical', title: 'shop has no leader' },
  ])
  expect(await read('/metrics')).toContain('conclave_service_leaderless{service="shop"} 1')
  const [status, json, doctor] = [await run('status'), await run('status', '--json'), await run('doctor')]
  expect([status.code, json.code, doctor.code]).toEqual([0, 0, 1])
  for (const { output } of [status, json, doctor]) {
    expect(output).toMatch(both)
    expect(output).not.toContain('hunter2')
  }
  expect(JSON.parse(json.stdout).serviceProblems).toMatchObject([{ service: 'shop', kind: 'noLeader' }])

  process.kill(replicas[0]!.pid, 'SIGUSR2')
  await eventually(async () => expect(await read('/metrics')).not.toContain('service="shop"'), SLOWLY)
  expect(await run('status')).toMatchObject({ code: 0, output: expect.not.stringContaining('rejected') })
  expect((await run('doctor')).output).not.toContain('rejected')
})

test('service problems - a deployment, a killed leader and a frozen leader write nothing', async () => {
  const { connect } = await withHub()
  await using observer = await connectCluster({ connect })
  const failOver = async (signal: NodeJS.Signals) => {
    const leader = startReplica(connect, { name: signal })
    await printed(leader, 'leads')
    const [next] = ['fetchLeader', 'fetchAll'].map((call, at) =>
      startReplica(connect, { name: signal, call, leads: at === 0 }),
    )
    await printed(next!, 'ready')
    process.kill(leader.pid, signal)
    await printed(next!, 'leads')
  }
  await Promise.all((['SIGTERM', 'SIGKILL', 'SIGSTOP'] as const).map(failOver))
  // The root would outlast any record. A real outage then shows that the failovers have raised nothing late either.
  const closed = observer.service('closed')
  const server = createServer().listen(0, '127.0.0.1')
  await closed.register(server, { noticeMs: 0 })
  const folders = new Set<string>()
  await new Promise(resolve => server.close(resolve))
  await expect(closed.fetch('/')).rejects.toThrow('cannot be reached')
  expect(await observer.zk.exists('/service-problems')).toBeNull()
  await eventually(async () => {
    const { children } = await observer.zk.getChildren('/service-problems')
    for (const name of children) folders.add(name)
    return children.includes('closed')
  }, SLOWLY)
  expect([...folders]).toEqual(['closed'])
}, 180_000)

test(
  'service problems - a firewall and a loopback address show with the address, and clear',
  { tags: ['root', 'nftables'], timeout: 300_000 },
  async () => {
    using hosts = new Hosts(2)
    const folder = temporaryFolder()
    onTestFinished(() => folder.remove())
    const start = (host: number, command: readonly string[], env = {}) => {
      const child = hosts.start(host, command, { env })
      onTestFinished(() => child.kill())
      return child
    }
    const output = async (host: number, command: readonly string[], env = {}) => {
      const child = start(host, command, env)
      return { code: (await child.ended).code, stdout: child.stdout }
    }
    const { stdout } = await conclave(['hub', 'init', '--address', `${addressOf(0)}:7000`])
    const { CONCLAVE_CONNECT, CONCLAVE_OPERATOR, ...secrets } = Object.fromEntries(
      [...stdout.matchAll(/^(\w+)='?([^'\n]*)/gm)].map(match => match.slice(1)),
    )
    const hub = start(0, [...CONCLAVE, 'hub', '--data', folder.path, '--host', addressOf(0)], secrets)
    await eventually(() => hub.stderr.includes('The hub serves'), SLOWLY)
    const [env, operator] = [{ CONCLAVE_CONNECT }, { CONCLAVE_CONNECT: CONCLAVE_OPERATOR }]
    const replica = async (host: number, options: object, line: string) => {
      const child = start(host, [process.execPath, REPLICA, JSON.stringify(options)], env)
      await printed(child, line)
      return child
    }
    const problemsAre = (...expected: string[]) =>
      eventually(async () => {
        const { serviceProblems = [] } = JSON.parse(
          (await output(0, [...CONCLAVE, 'status', '--json'], operator)).stdout,
        )
        return expect(
          serviceProblems.map(each => `${each.service} ${each.address} ${each.error.code}`),
        ).toEqual(expected)
      }, SLOWLY)
    const nft = async (rules: string) => expect((await output(1, [NFT, rules])).code).toBe(0)

    await nft(
      'add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in tcp dport 8000 drop',
    )
    const [local, shared] = await Promise.all([
      replica(1, { name: 'local', port: 8001 }, 'leads'),
      replica(1, { name: 'shared', port: 8002 }, 'leads'),
      replica(1, { name: 'walled', host: '0.0.0.0', port: 8000 }, 'leads'),
    ])
    await Promise.all([
      replica(0, { name: 'local', call: 'fetch' }, 'ready'),
      // This caller reaches itself at its leader's address.
      replica(0, { name: 'shared', port: 8002, call: 'fetchLeader' }, 'ready'),
      replica(0, { name: 'walled', host: '0.0.0.0', call: 'fetchLeader' }, 'ready'),
    ])
    await problemsAre(
      'local 127.0.0.1:8001 ECONNREFUSED',
      'shared 127.0.0.1:8002 OTHER_HOST',
      `walled ${addressOf(1)}:8000 ETIMEDOUT`,
    )
    expect(await output(0, [...CONCLAVE, 'doctor'], operator)).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(
        /loopback address[^]*10\.9\.0\.2:8000 is unreachable from host-0:.*\n.*firewall/,
      ),
    })

    await nft('delete table inet wall')
    await Promise.all([local.terminate(), shared.terminate()])
    await problemsAre()
  },
)
