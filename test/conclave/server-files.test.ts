import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@conclave/client'
import {
  ApacheZooKeeper,
  EmbeddedServerProcess,
  eventually,
  TemporaryFolder,
  TestProcess,
} from '@conclave/testing'
import type { SnapshotForm } from '@conclave/server'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { BIN, runConclave, startConclave } from '../support/conclave.ts'

const conclave = (...args: string[]) => runConclave(args)

function ndjson(text: string): Record<string, unknown>[] {
  return text
    .split('\n')
    .filter(line => line !== '')
    .map(line => JSON.parse(line) as Record<string, unknown>)
}

/** Starts a server. With `form`, it takes snapshots of this form as often as it can, and may have deleted its first logs. */
type Start = (dataDir: string, form?: SnapshotForm) => Promise<EmbeddedServerProcess | ApacheZooKeeper>

const startEmbedded: Start = (dataDir, form) =>
  EmbeddedServerProcess.start({
    dataDir,
    ...(form === undefined ? {} : { snapCount: 1, snapshotCompression: form }),
  })

const startApache: Start = (dataDir, form = 'none') =>
  ApacheZooKeeper.start({
    dataDir,
    systemProperties: { 'zookeeper.snapshot.compression.method': form },
  })

/** Other tests read Apache's other snapshots. */
const SERVERS: readonly { name: string; tags: string[]; start: Start; forms: readonly SnapshotForm[] }[] = [
  { name: 'embedded server', tags: [], start: startEmbedded, forms: ['none', 'gz', 'snappy'] },
  { name: 'Apache ZooKeeper', tags: ['apache-zookeeper'], start: startApache, forms: ['snappy'] },
]

for (const { name, tags, start, forms } of SERVERS) {
  describe(`files of the ${name}`, { tags }, () => {
    const folder = new TemporaryFolder()
    const logged = join(folder.path, 'logged')

    async function fill(dataDir: string, form?: SnapshotForm): Promise<void> {
      await using server = await start(dataDir, form)
      const zk = await ZooKeeper.connect(server.connectString)
      await zk.create('/a', 'secret')
      await zk.create('/a/e', null, { mode: 'ephemeral' })
      await zk.multi([
        { op: 'setData', path: '/a', data: 'later' },
        { op: 'create', path: '/b' },
      ])
      await zk.close()
      // After the restart, the server has a snapshot with the data of its first run.
      await server.kill()
      await server.restart()
      const next = await ZooKeeper.connect(server.connectString)
      await next.setData('/b', 'b')
      await next.close()
      await server.stop()
    }

    beforeAll(() => fill(logged))
    afterAll(() => folder.remove())

    test('log - shows every transaction, its change and its session', async () => {
      const { code, stdout } = await conclave('log', '--json', logged)
      expect(code).toBe(0)
      const changes = ndjson(stdout).map(({ change }) => change)
      expect(changes).toEqual(
        expect.arrayContaining([
          expect.objectContaining({ type: 'createSession', timeoutMs: 10_000 }),
          expect.objectContaining({ path: '/a', dataLength: 6 }),
          expect.objectContaining({ path: '/a/e', ephemeral: true }),
          expect.objectContaining({
            type: 'multi',
            changes: [
              expect.objectContaining({ type: 'setData', path: '/a', version: 1 }),
              expect.objectContaining({ path: '/b' }),
            ],
          }),
          expect.objectContaining({ type: 'closeSession' }),
        ]),
      )
      expect(stdout).not.toContain(Buffer.from('secret').toString('base64'))
      const text = (await conclave('log', logged)).stdout
      expect(text).toMatch(/^0x2 .* \/a 6 bytes$/m)
      const withData = (await conclave('log', '--json', '--with-data', logged)).stdout
      expect(withData).toContain(Buffer.from('secret').toString('base64'))
    })

    test.each(forms)('snapshot - every znode, with its stat (%s)', async form => {
      const snapshotted = join(folder.path, form)
      await fill(snapshotted, form)
      const { code, stdout } = await conclave('snapshot', '--json', snapshotted)
      expect(code).toBe(0)
      const [head, ...znodes] = ndjson(stdout)
      expect(head).toMatchObject({
        path: expect.stringMatching(form === 'none' ? /\/snapshot\.\w+$/ : new RegExp(`\\.${form}$`)),
        zxid: expect.stringMatching(/^0x[5-9]$/),
      })
      expect(new Set(znodes.map(({ path }) => path))).toEqual(
        new Set(['/', '/a', '/b', '/zookeeper', '/zookeeper/config', '/zookeeper/quota']),
      )
      expect(znodes.find(({ path }) => path === '/a')).toMatchObject({
        dataLength: 5,
        version: 1,
        cversion: 2,
      })
      expect((await conclave('snapshot', snapshotted)).stdout).toMatch(/^\/a {2}5 bytes {2}version 1 /m)
    })
  })
}

for (const { name, tags, start } of SERVERS) {
  describe(`log --follow on the ${name}`, { tags }, () => {
    test('log - follows existing and new transactions through restarts, until Ctrl-C', async () => {
      await using folder = new TemporaryFolder()
      const dataDir = join(folder.path, 'data')
      await using server = await start(dataDir)
      const create = async (path: string): Promise<void> => {
        await using zk = await ZooKeeper.connect(server.connectString)
        await zk.create(path)
      }
      await create('/before')
      const follower = startConclave(['log', '-f', '--json', dataDir])
      const paths = (): unknown[] =>
        ndjson(follower.stdout).flatMap(({ change }) => (change as { path?: string }).path ?? [])
      await eventually(() => paths().length === 1, { what: 'what was there' })
      await create('/while')
      await eventually(() => paths().length === 2, { what: 'what was added' })
      await server.stop()
      await server.restart()
      await create('/after')
      await eventually(() => paths().length === 3, { what: 'what is in the next file' })
      expect(paths()).toEqual(['/before', '/while', '/after'])
      const zxids = ndjson(follower.stdout).map(({ zxid }) => Number(zxid))
      expect(zxids).toEqual([...new Set(zxids)].sort((a, b) => a - b))
      follower.signal('SIGINT')
      expect(await follower.ended).toEqual({ code: 0, signal: null })
      expect(follower.stderr).toBe('')
    })
  })
}

describe('log --follow', () => {
  const folder = new TemporaryFolder()
  const dataDir = join(folder.path, 'data')
  afterAll(() => folder.remove())

  test('a folder without a log - the command waits for the log, and ends if the folder is removed', async () => {
    mkdirSync(dataDir)
    const follower = startConclave(['log', '--follow', dataDir])
    await eventually(() => follower.stderr.includes('waiting for one'))
    const server = await EmbeddedServerProcess.start({ dataDir })
    const zk = await ZooKeeper.connect(server.connectString)
    await zk.create('/a')
    await zk.close()
    await eventually(() => follower.stdout.includes(' /a '))
    await server.stop()
    rmSync(dataDir, { recursive: true })
    expect(await follower.ended).toEqual({ code: 1, signal: null })
    expect(follower.stderr.trimEnd().split('\n')).toEqual([
      `There is no log in ${dataDir} yet: waiting for one.`,
      `conclave: the data folder ${dataDir} was removed`,
    ])
  })

  test('a reader that closes the pipe early - causes no error message', async () => {
    await using server = await EmbeddedServerProcess.start()
    await using zk = await ZooKeeper.connect(server.connectString)
    const script = '"$0" "$1" log -f "$2" | head -n 1; echo "ended with ${PIPESTATUS[0]}"'
    const args = ['-c', script, process.execPath, BIN, server.dataDir]
    const follower = new TestProcess('bash', args)
    let count = 0
    await eventually(async () => {
      await zk.create(`/n${count++}`)
      return follower.stdout.includes('ended with 0')
    })
    expect(follower.stderr).toBe('')
  })

  test.each([
    ['no such folder', 'none'],
    ['a file', 'file'],
  ])('%s - one sentence that names it', async (_what, name) => {
    writeFileSync(join(folder.path, 'file'), 'x')
    const { code, stderr } = await conclave('log', '-f', join(folder.path, name))
    expect(code).toBe(2)
    expect(stderr).toBe(
      `conclave: ${join(folder.path, name)} is no folder: --follow takes a data folder of ZooKeeper\n`,
    )
  })
})

describe('invalid files', () => {
  const folder = new TemporaryFolder()
  afterAll(() => folder.remove())

  test.each([
    ['no such folder', 'none', 'there is no log in'],
    ['a file', 'file', 'is a file; choose a folder'],
    ['no such log', 'log.1', 'cannot read'],
    ['a log that is none', 'log.2', 'it does not begin with ZKLG'],
  ])('%s - one sentence that names it', async (_what, name, sentence) => {
    writeFileSync(join(folder.path, 'file'), 'x')
    writeFileSync(join(folder.path, 'log.2'), 'x'.repeat(100))
    const { code, stdout, stderr } = await conclave('log', join(folder.path, name))
    expect(code).not.toBe(0)
    expect(stdout).toBe('')
    expect(stderr.trimEnd().split('\n')).toEqual([expect.stringContaining(sentence)])
    expect(stderr).toContain(join(folder.path, name))
  })

  test('an incomplete log - shows the complete transactions, and where they end', async () => {
    const dataDir = join(folder.path, 'torn')
    await using server = await EmbeddedServerProcess.start({ dataDir })
    const zk = await ZooKeeper.connect(server.connectString)
    await zk.create('/whole')
    await zk.create('/torn')
    await zk.detach()
    await server.kill()
    const log = join(dataDir, 'version-2', 'log.1')
    const before = ndjson((await conclave('log', '--json', log)).stdout)
    truncateSync(log, (before.at(-1)!['offset'] as number) + 20)
    const { code, stdout, stderr } = await conclave('log', '--json', log)
    expect(code).toBe(0)
    expect(ndjson(stdout)).toEqual(before.slice(0, -1))
    expect(stderr).toContain(`torn end behind offset ${before.at(-1)!['offset'] as number}`)
  })
})
