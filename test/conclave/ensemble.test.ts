import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { openSocket, ownIdentity, type Endpoint } from '@conclave/core'
import { raiseFencingTokens } from '@conclave/recipes'
import {
  eventually,
  fourLetterWord,
  freePort,
  killAtExit,
  TemporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { EmbeddedEngine, Lock, ZooKeeper } from 'conclave'
import { afterEach, beforeEach, expect, test } from 'vitest'

const program = fileURLToPath(new URL('../../packages/conclave/bin/conclave.js', import.meta.url))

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
  ensemble('down')
  for (const each of forget) each()
  await folder.remove()
})

function ensemble(...args: string[]): { code: number | null; stdout: string; stderr: string } {
  const all = [program, 'ensemble', ...args, '--data', join(folder.path, 'ensemble')]
  const { status, stdout, stderr } = spawnSync(process.execPath, all, { encoding: 'utf8' })
  return { code: status, stdout, stderr }
}

function statusOf(): Status {
  return JSON.parse(ensemble('status', '--json').stdout) as Status
}

test('ensemble - serves when its leader is killed', { tags: ['apache-zookeeper'] }, async () => {
  const up = ensemble('up', '--size', '3', '--port', String(await freePort()))
  expect(up.code, up.stderr).toBe(0)
  const { connect, servers } = statusOf()
  forget.push(...servers.map(({ pid }) => killAtExit(pid!)))
  expect(up.stdout).toBe(`${connect}\n`)
  expect(servers.map(({ role }) => role).sort()).toEqual(['follower', 'follower', 'leader'])
  const before = await ZooKeeper.connect(connect)
  await before.create('/kept', 'before')
  await before.close()

  const leader = servers.find(({ role }) => role === 'leader')!
  expect(ensemble('kill', String(leader.id)).stderr).toBe(
    `Killed server ${leader.id}.\n2 of 3 servers run. They continue to serve.\n`,
  )
  const after = await ZooKeeper.connect(connect)
  await after.setData('/kept', 'after')
  await after.close()

  expect(ensemble('start', String(leader.id)).stderr).toMatch(/^3 of 3 servers run, and server \d leads\.\n$/)
  const restarted = statusOf().servers[leader.id - 1]!
  forget.push(killAtExit(restarted.pid!))
  expect(restarted.role).toBe('follower')

  const doctor = spawnSync(process.execPath, [program, 'doctor', '--json', '--connect', connect], {
    encoding: 'utf8',
  })
  expect(doctor.stdout).toContain('leader.closeSocketAsync=true')

  const copy = join(folder.path, 'copy')
  cpSync(join(folder.path, 'ensemble'), copy, {
    recursive: true,
    filter: path => !path.endsWith('version-2'),
  })
  const onCopy = (command: string) =>
    spawnSync(process.execPath, [program, 'ensemble', command, '--data', copy], { encoding: 'utf8' }).stderr
  expect(onCopy('down')).toMatch(/^Ended 0 servers/)
  expect(onCopy('up')).toContain('another program has the port')

  // After a reboot, another process can have the pid of a server.
  const file = join(folder.path, 'ensemble', 'server-1', 'conclave-server.json')
  process.kill(statusOf().servers[0]!.pid!, 'SIGKILL')
  const record = { ...ownIdentity(), incarnation: 'before the reboot/1', host: '127.0.0.1', port: 1 }
  writeFileSync(file, JSON.stringify(record))
  expect(ensemble('down').stderr).toMatch(/^Ended 2 servers\. /)
  expect(ensemble('status').code).toBe(1)

  // Two empty servers must not outvote the third.
  for (const id of [2, 3]) rmSync(join(folder.path, 'ensemble', `server-${id}`), { recursive: true })
  const [, marker] = /have no data: 2, 3; .* touch (\S+initialize)/.exec(ensemble('up').stderr)!
  writeFileSync(marker!, '')
  expect(ensemble('up').stderr).toContain('server 1 leads')
  forget.push(...statusOf().servers.map(({ pid }) => killAtExit(pid!)))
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
    const adopt = new TestProcess(process.execPath, [program, ...args])
    expect(await adopt.ended, adopt.stderr).toMatchObject({ code: 0 })
    const { connect, servers } = statusOf()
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
    const start = new TestProcess(process.execPath, [program, 'server', 'start', '--data-dir', data])
    expect(await start.ended).toMatchObject({ code: 2 })
    expect(start.stderr).toContain('is the folder of an ensemble')
  },
)

test('ensemble - adopts only after each session has its new password, whoever else is connected', async () => {
  const data = join(folder.path, 'ensemble')
  const zk = await ZooKeeper.connect(`embedded:${data}`, { sessionTimeoutMs: 40_000 })
  const { session } = zk
  await zk.detach()
  const args = ['ensemble', 'adopt', data, '--hosts', 'zk1,zk2,zk3', '--out', join(folder.path, 'hosts')]
  const adopt = new TestProcess(process.execPath, [program, ...args])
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
  const adopt = new TestProcess(process.execPath, [program, ...args])
  expect(await adopt.ended, adopt.stderr).toMatchObject({ code: 0 })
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
