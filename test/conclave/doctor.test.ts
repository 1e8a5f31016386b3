import { EmbeddedServerProcess, eventually, freePort } from '@conclave/testing'
import { ServiceRegistry, ZooKeeper } from 'conclave'
import { READ_ACL } from 'conclave/client'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

let server: EmbeddedServerProcess
let zk: ZooKeeper

beforeAll(async () => {
  // The disk of the test machine can be slow.
  const settings = { '4lw.commands.whitelist': '*', 'fsync.warningthresholdms': 600_000 }
  server = await EmbeddedServerProcess.start({ settings })
  zk = await ZooKeeper.connect(server.connectString)
})

afterAll(async () => {
  await zk.close()
  await server.close()
})

const doctor = (...args: string[]) => runConclave(['doctor', ...args])

test('doctor - finds every planted problem, and leaves nothing behind', { tags: ['ci'] }, async () => {
  const chroot = '/sick'
  const at = (path: string): string => `${chroot}${path}`
  await zk.create(chroot)
  await zk.create(at('/big'), Buffer.alloc(1_000_000), { acl: READ_ACL })
  await zk.create(at('/open'))
  await zk.create(at('/lock'), null)
  await zk.create(at('/lock/_c_1-lock-0000000001'))
  await zk.create(at('/election'))
  const candidates = await Promise.all(
    Array.from({ length: 5 }, () => ZooKeeper.connect(server.connectString)),
  )
  for (const candidate of candidates) {
    await candidate.create(at('/election/n-'), null, { mode: 'ephemeralSequential' })
    await candidate.getData(at('/election/n-0000000000'), { watch: () => {} })
  }

  const unreachable = `127.0.0.1:${await freePort()}`
  const connect = `${server.connectString},${unreachable}${chroot}`
  const { code, stdout } = await doctor('--connect', connect, '--session-timeout', '1h', '--json')
  const { findings, notChecked, znodes } = JSON.parse(stdout) as {
    readonly findings: readonly { readonly check: string; readonly where: string }[]
    readonly notChecked: readonly string[]
    readonly znodes: number
  }
  expect(findings.map(({ check, where }) => `${check} ${where}`)).toEqual([
    `quorum ${server.connectString}`,
    `reachability ${unreachable}`,
    `session ${server.connectString}`,
    'size /big',
    'orphan /lock/_c_1-lock-0000000001',
    'herd /election/n-0000000000',
    'acl /',
  ])
  expect({ code, notChecked, znodes }).toEqual({
    code: 1,
    // The unreachable server may have more.
    notChecked: [expect.stringMatching(/^some herd watches/)],
    znodes: 11,
  })
  const left = await zk.getChildren(chroot)
  expect(left.children.toSorted()).toEqual(['big', 'election', 'lock', 'open'])
  await Promise.all(candidates.map(candidate => candidate.close()))
})

test('doctor - finds nothing wrong with a healthy server', async () => {
  await zk.create('/healthy')
  await zk.create('/healthy/a', null, { acl: READ_ACL })
  expect(await doctor('--connect', `${server.connectString}/healthy`)).toEqual({
    code: 0,
    stdout: '',
    stderr: 'Checked 1 server and 2 znodes: no problems.\n',
  })
})

test('doctor - writes nothing with --read-only, and says what it left out', async () => {
  await zk.create('/watched')
  const before = await zk.exists('/watched')
  const connect = `${server.connectString}/watched`
  expect(await doctor('--connect', connect, '--read-only', '--max-znodes', '1')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^Not checked: clocks: --read-only forbids/) as string,
  })
  expect(await zk.exists('/watched')).toEqual(before)
  await doctor('--connect', connect)
  expect(await zk.exists('/watched')).not.toEqual(before)
})

test('doctor - names maxClientCnxns if the server closes each connection of this host', async () => {
  await using limited = await EmbeddedServerProcess.start({ settings: { maxClientCnxns: 1 } })
  await using _only = await ZooKeeper.connect(limited.connectString)
  const { code, stdout } = await doctor('--connect', limited.connectString)
  expect(code).toBe(1)
  expect(stdout).toContain('raise maxClientCnxns')
  expect(stdout).not.toMatch(/Start it|could be reached/)
})

test("doctor - notices the services that lack Spring's format, once the registry has it", async () => {
  const register = (serviceName: string, payload: object | null) =>
    new ServiceRegistry(zk, '/mixed/services').register({
      serviceName,
      address: 'h',
      port: 1,
      payload,
    })
  const findings = async () => {
    const { stdout } = await doctor('--connect', `${server.connectString}/mixed`, '--json')
    return JSON.parse(stdout).findings.filter(({ check }) => check === 'registry')
  }
  await register('db', null)
  await register('web', { version: '7' })
  expect(await findings()).toEqual([])
  const args = ['--connect', `${server.connectString}/mixed`, '--format', 'spring', '--', 'sleep', '600']
  const orders = startConclave(['services', 'register', 'orders', ...args])
  onTestFinished(async () => {
    orders.signal('SIGTERM')
    await orders.ended
  })
  await eventually(() => orders.stderr.includes('is listed'))
  expect(await findings()).toMatchObject([
    { where: '/services/db', problem: expect.stringContaining('even while they fail') },
    { where: '/services/web', problem: expect.stringContaining('finds no instance') },
  ])
})
