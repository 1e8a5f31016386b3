import { createHash, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { EmbeddedServerProcess, eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, startGateway } from 'conclave'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { S3Server } from '../../../../bench/support/s3-server.ts'
import { CONCLAVE } from '../../support/hosts.ts'

const TASKS = fileURLToPath(new URL('s3-tasks.js', import.meta.url))
const SLOWLY = { everyMs: 300, timeoutMs: 180_000 }
/** 60 MB, of which the leader keeps at most 32 MiB. */
const BACKLOG = 3_000

const randomText = (chars: number): string => randomBytes(chars * 0.75).toString('base64')

test(
  'S3 - a backlog and large values outlive the leader and an outage, which is named, and leave an empty bucket',
  { tags: ['seaweedfs'], timeout: 600_000 },
  async () => {
    await using s3 = await S3Server.start()
    await using folder = temporaryFolder()
    const server = await EmbeddedServerProcess.start()
    const connect = server.connectString
    const processes: TestProcess[] = []
    onTestFinished(
      async () => void (await Promise.all([server.close(), ...processes.map(each => each.kill())])),
    )
    onTestFailed(
      () => void process.stderr.write(processes.map(({ stderr }) => stderr.slice(0, 3_000)).join('---\n')),
    )
    const start = (...args: string[]): TestProcess => {
      const env = { CONCLAVE_CONNECT: connect, AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: '' }
      processes.push(new TestProcess(process.execPath, [CONCLAVE[1]!, ...args], { env }))
      return processes.at(-1)!
    }
    const conclave = async (...args: string[]): Promise<string> => {
      const command = start(...args)
      await command.ended
      return command.stdout
    }
    /** These commands wait only for seconds for the reports of the nodes. */
    const untilSays = (args: readonly string[], pattern: RegExp) =>
      eventually(async () => (expect(await conclave(...args)).toMatch(pattern), true), SLOWLY)
    const nodes = [1, 2].map(() =>
      start(
        'join',
        '--tasks',
        TASKS,
        '--slots',
        '2',
        '--store',
        s3.url('shop'),
        '--values-folder',
        folder.path,
      ),
    )
    await using cluster = await connectCluster({ connect })
    await eventually(async () => (await cluster.status()).candidates.length === 2, SLOWLY)
    await eventually(async () => (await cluster.store.get()).state === 'open', SLOWLY)
    await using gateway = await startGateway(cluster, { port: 0 })
    const ask = (path: string) => fetch(new URL(`/api/v1/${path}`, gateway.url))
    const metrics = async () => (await ask('metrics')).text()
    const namesIn = async (kind: string) =>
      (await s3.objects('shop')).flatMap(({ name }) => (name.includes(`/${kind}/`) ? name : []))

    const file = join(folder.path, 'digests')
    const hashes = new Set<string>()
    const queue = cluster.queue('backlog', { defaults: { attempts: 100 } })
    const fill = async (length: number): Promise<void> => {
      const texts = Array.from({ length }, () => randomText(20_000))
      await queue.addMany(texts.map(text => ({ task: 'digest', input: { file, text } })))
      for (const text of texts) hashes.add(createHash('sha256').update(text).digest('hex'))
    }
    await queue.pause()
    await fill(BACKLOG)
    const text = randomText(400_000)
    const large = await queue.add('twice', text)
    expect(await namesIn('values')).toHaveLength(1)
    await eventually(async () => /^conclave_store_tasks \d{4}$/m.test(await metrics()), SLOWLY)
    await untilSays(
      ['status'],
      /^store {4}s3:.*\n {2}[\d,]+ tasks and 0 outcomes in \d+ objects, [\d.]+ MiB$/m,
    )

    await s3.stop()
    const { leader } = await cluster.status()
    await nodes.find(({ pid }) => pid === leader!.pid)!.kill()
    await fill(BACKLOG / 2)
    expect(await (await cluster.queue('recent').add('twice', 'a')).result()).toBe('aa')
    const cause = 'it refuses connections (ECONNREFUSED)'
    await eventually(
      async () => JSON.stringify((await (await ask('cluster')).json()).troubles).includes(cause),
      SLOWLY,
    )
    expect(await metrics()).toMatch(
      /^conclave_troubles\{kind="storeUnavailable"\} 1$.*^conclave_store_up\{.*?\} 0$/ms,
    )
    await untilSays(['status'], /slow or down for node \S+: it refuses connections/)
    await untilSays(
      ['doctor'],
      /slow or down for \S+ of cluster default: it refuses.*This machine cannot use the store/s,
    )
    await queue.resume()

    await s3.restart()
    expect((await large.result()) === text + text).toBe(true)
    await queue.drained()
    expect(await queue.stats()).toMatchObject({ succeeded: hashes.size + 1, failed: 0 })
    expect(new Set(readFileSync(file, 'utf8').trim().split('\n'))).toEqual(hashes)
    await eventually(async () => /^conclave_store_tasks 0$/m.test(await metrics()), SLOWLY)
    await eventually(async () => /^conclave_store_up\{.*\} 1$/m.test(await metrics()), SLOWLY)
    await eventually(async () => (await cluster.store.get()).objects?.pages === 0, SLOWLY)

    // After the outage, the result first goes to a node's disk. An upload that ends after `off` would miss the count of bytes.
    const resultBytes = JSON.stringify(text + text).length
    await eventually(
      async () => (await s3.objects('shop')).some(({ bytes }) => bytes === resultBytes),
      SLOWLY,
    )
    // The large result stays for an hour, so the nodes take it back.
    await cluster.store.off()
    await eventually(async () => (await cluster.store.get()).state === 'none', SLOWLY)
    const kept = (await s3.objects('shop')).filter(({ name }) => /\/(pages|values)\//.test(name))
    expect((await cluster.store.get()).retired).toMatchObject([
      { bytes: kept.reduce((sum, { bytes }) => sum + bytes, 0) },
    ])
    expect((await cluster.task(large.id).result()) === text + text).toBe(true)

    const written = processes.map(({ stdout, stderr }) => stdout + stderr).join('')
    const stored = await conclave('zk', 'export', '/conclave')
    for (const secret of [s3.env['AWS_ACCESS_KEY_ID'], s3.env['AWS_SECRET_ACCESS_KEY']])
      expect(written + stored).not.toContain(secret)
    expect(written).not.toContain('NodeVersionSupportWarning')
  },
)
