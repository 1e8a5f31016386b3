import { once } from 'node:events'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openSocket, ownIdentity, type Endpoint } from '@conclave/core'
import { raiseFencingTokens } from '@conclave/recipes'
import { eventually, fourLetterWord, freePort, killAtExit, TemporaryFolder } from '@conclave/testing'
import { EmbeddedEngine, Lock, ZooKeeper } from 'conclave'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

interface Status {
  readonly connect: string
  readonly servers: readonly { readonly id: number; readonly role: string; readonly pid?: number }[]
}

let folder: TemporaryFolder
/** Takes the servers off the list of processes that end with this one. */
let forget: (() => void)[]
beforeEach(() => {
  forget = []
  folder = new TemporaryFolder()
})
afterEach(async () => {
  await ensemble('down')
  for (const each of forget) each()
  await folder.remove()
})

const ensemble = (...args: string[]) =>
  runConclave(['ensemble', ...args, '--data', join(folder.path, 'ensemble')])

async function statusOf(): Promise<Status> {
  return JSON.parse((await ensemble('status', '--json')).stdout) as Status
}

test('ensemble - serves when its leader is killed', { tags: ['apache-zookeeper'] }, async () => {
  const up = await ensemble('up', '--size', '3', '--port', String(await freePort()))
  expect(up.code, up.stderr).toBe(0)
  const { connect, servers } = await statusOf()
  forget.push(...servers.map(({ pid }) => killAtExit(pid!)))
  expect(up.stdout).toBe(`${connect}\n`)
  expect(servers.map(({ role }) => role).sort()).toEqual(['follower', 'follower', 'leader'])
  const before = await ZooKeeper.connect(connect)
  await before.create('/kept', 'before')
  await before.close()

  const leader = servers.find(({ role }) => role === 'leader')!
  expect((await ensemble('kill', String(leader.id))).stderr).toBe(
    `Killed server ${leader.id}.\n2 of 3 servers run. They continue to serve.\n`,
  )
  const after = await ZooKeeper.connect(connect)
  await after.setData('/kept', 'after')
  await after.close()

  expect((await ensemble('start', String(leader.id))).stderr).toMatch(
    /^3 of 3 servers run, and server \d leads\.\n$/,
  )
  const restarted = (await statusOf()).servers[leader.id - 1]!
  forget.push(killAtExit(restarted.pid!))
  expect(restarted.role).toBe('follower')

  const doctor = await runConclave(['doctor', '--json', '--connect', connect])
  expect(doctor.stdout).toContain('leader.closeSocketAsync=true')

  const copy = join(folder.path, 'copy')
  cpSync(join(folder.path, 'ensemble'), copy, {
    recursive: true,
    filter: path => !path.endsWith('version-2'),
  })
  const onCopy = async (command: string) => (await runConclave(['ensemble', command, '--data', copy])).stderr
  expect(await onCopy('down')).toMatch(/^Ended 0 servers/)
  expect(await onCopy('up')).toContain('another program has the port')

  // After a reboot, another process can have the pid of a server.
  const file = join(folder.path, 'ensemble', 'server-1', 'conclave-server.json')
  process.kill((await statusOf()).servers[0]!.pid!, 'SIGKILL')
  const record = { ...ownIdentity(), incarnation: 'before the reboot/1', host: '127.0.0.1', port: 1 }
  writeFileSync(file, JSON.stringify(record))
  expect((await ensemble('down')).stderr).toMatch(/^Ended 2 servers\. /)
  expect((await ensemble('status')).code).toBe(1)

  // Two empty servers must not outvote the third.
  for (const id of [2, 3]) rmSync(join(folder.path, 'ensemble', `server-${id}`), { recursive: true })
  const [, marker] = /have no data: 2, 3; .* touch (\S+initialize)/.exec((await ensemble('up')).stderr)!
  writeFileSync(marker!, '')
  expect((await ensemble('up')).stderr).toContain('server 1 leads')
  forget.push(...(await statusOf()).servers.map(({ pid }) => killAtExit(pid!)))
  await using recovered = await ZooKeeper.connect(connect)
  expect(String((await recovered.getData('/kept')).data)).toBe('after')
})

test(
  'ensemble - adopts a folder, whose programs keep their data and sessions',
  { tags: ['apache-zookeeper'] },
  async () => {
    const data = join(folder.path, 'ensemble')
    await using zk = await ZooKeeper.connect(`embedded:${data}`, {
      // On a busy machine, the servers are slow.
      sessionTimeoutMs: 40_000,
      renewSession: false,
    })
    await zk.create('/kept', 'before', { mode: 'ephemeral' })
    const { sessionId } = zk.session
    await raiseFencingTokens(zk)
    const nextToken = async (): Promise<bigint> => {
      await using lease = await new Lock(zk, '/lock').acquire()
      return lease.fencingToken
    }
    const raised = await nextToken()
    expect(raised).toBeGreaterThan(2n ** 53n)
    const args = ['ensemble', 'adopt', data, '--port', String(await freePort())]
    const adopt = await runConclave(args)
    expect(adopt, adopt.stderr).toMatchObject({ code: 0 })
    const { connect, servers } = await statusOf()
    forget.push(...servers.map(({ pid }) => killAtExit(pid!)))
    expect(adopt.stdout).toBe(`${connect}\n`)

    await using other = await ZooKeeper.connect(connect)
    expect((await other.exists('/kept'))?.ephemeralOwner).toBe(sessionId)
    await zk.setData('/kept', 'after')
    expect(zk.endpoint?.port).toBeGreaterThan(0)
    await using lease = await new Lock(other, '/other-lock').acquire()
    expect(lease.fencingToken).toBeGreaterThan(raised)
    expect(await nextToken()).toBeGreaterThan(lease.fencingToken)

    // Nobody can continue with the old data by mistake.
    const start = await runConclave(['server', 'start', '--data-dir', data])
    expect(start).toMatchObject({ code: 2 })
    expect(start.stderr).toContain('is the folder of an ensemble')
  },
)

test('ensemble - adopts only after each session has its new password, whoever else is connected', async () => {
  const data = join(folder.path, 'ensemble')
  const zk = await ZooKeeper.connect(`embedded:${data}`, { sessionTimeoutMs: 40_000 })
  const { session } = zk
  await zk.detach()
  const args = ['ensemble', 'adopt', data, '--hosts', 'zk1,zk2,zk3', '--out', join(folder.path, 'hosts')]
  const adopt = startConclave(args)
  const figures = async (endpoint: Endpoint, name: string): Promise<number> =>
    Number(new RegExp(`^zk_${name}\\t(\\d+)`, 'm').exec(await fourLetterWord(endpoint, 'mntr'))![1])
  const restarted = await eventually(async () => {
    const [endpoint] = await new EmbeddedEngine(data).list()
    const handshakes = endpoint && (await figures(endpoint, 'connection_request_count').catch(() => 1))
    return handshakes === 0 ? endpoint : undefined
  })
  const probe = openSocket(restarted).on('error', () => {})
  await once(probe, 'connect')
  // Each `mntr` has four bytes. Wait for three that come from the command.
  let own = await figures(restarted, 'bytes_received_count')
  await eventually(async () => (await figures(restarted, 'bytes_received_count')) - (own += 4) >= 12)
  probe.destroy()

  const resumed = await ZooKeeper.connect(`embedded:${data}`, { session })
  expect(resumed.session.sessionPassword).not.toEqual(session.sessionPassword)
  expect(await adopt.ended, adopt.stderr).toMatchObject({ code: 0 })
  await resumed.detach()
})

test('ensemble - prepares hosts with the data of an embedded server', async () => {
  const data = join(folder.path, 'ensemble')
  const connect = `embedded:${data}`
  await using zk = await ZooKeeper.connect(connect)
  await zk.create('/kept')
  await zk.close()
  const out = join(folder.path, 'hosts')
  const args = ['ensemble', 'adopt', data, '--hosts', 'zk1,zk2,zk3', '--out', out]
  const adopt = await runConclave(args)
  expect(adopt, adopt.stderr).toMatchObject({ code: 0 })
  expect(adopt.stdout.match(/^scp .*$/gm)).toHaveLength(3)
  const moved = ['zk1', 'zk2', 'zk3'].map(host => ({ host, port: 2181 }))
  expect(await new EmbeddedEngine(data).list()).toEqual(moved)
  // The folder of each host is a complete data folder.
  const engine = new EmbeddedEngine(join(out, 'zk3'))
  await using there = await ZooKeeper.connect(engine)
  expect(await there.exists('/kept')).not.toBeNull()
  await there.close()
  await engine.stop()
})
