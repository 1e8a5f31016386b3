import { renameSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { afterAll, describe, expect, test } from 'vitest'
import { S3Server } from '../../../../bench/support/s3-server.ts'
import { addBacklog, expectBacklog } from '../../support/shelved-scene.ts'
import { TaskCluster } from '../../support/task-cluster.ts'
import { runConclave } from '../../../support/conclave.ts'
import { startFaultyProxy, type Fault } from './faulty-proxy.ts'

const WORKER = fileURLToPath(new URL('s3-worker.js', import.meta.url))
const SLOWLY = { everyMs: 200, timeoutMs: 120_000 }
const DENIED = [403, 'AccessDenied'] as const
const INVALID = [400, 'InvalidRequest'] as const

let starting: Promise<S3Server> | undefined
let prefixes = 0
afterAll(async () => (await starting)?.[Symbol.asyncDispose]())

async function startScene() {
  const s3 = await (starting ??= S3Server.start())
  const [proxy, scene] = await Promise.all([startFaultyProxy(s3.endpoint), TaskCluster.start()])
  const cluster = await connectCluster({ connect: scene.connect })
  const prefix = `faults-${prefixes++}`
  const workers: TestProcess[] = []
  const writeKey = (name: string, key = s3.env['AWS_ACCESS_KEY_ID']): void => {
    writeFileSync(
      scene.path('next'),
      `[default]\naws_access_key_id=${key}\naws_secret_access_key=${s3.env['AWS_SECRET_ACCESS_KEY']}\n`,
    )
    renameSync(scene.path('next'), scene.path(name))
  }
  return {
    ...{ proxy, cluster, writeKey, url: proxy.url(prefix) },
    namesIn: async (folder: string) =>
      (await s3.objects(prefix)).flatMap(({ name }) => (name.includes(`${folder}/`) ? name : [])),
    /** Its name is that of its file of credentials, and is in the user agent of its requests. */
    async work(name: string): Promise<number | undefined> {
      writeKey(name)
      const env = {
        AWS_ACCESS_KEY_ID: '',
        AWS_SECRET_ACCESS_KEY: '',
        AWS_SHARED_CREDENTIALS_FILE: scene.path(name),
        AWS_SDK_UA_APP_ID: name,
      }
      workers.push(new TestProcess(process.execPath, [WORKER, scene.connect, scene.path('')], { env }))
      await eventually(async () => (await cluster.status()).candidates.length === workers.length, SLOWLY)
      return workers.at(-1)!.pid
    },
    async conclave(...args: string[]): Promise<string> {
      const command = await runConclave([...args, '--connect', scene.connect])
      return command.stdout + command.stderr
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([cluster.close(), ...workers.map(worker => worker.kill())])
      proxy[Symbol.dispose]()
      await scene[Symbol.asyncDispose]()
    },
  }
}

const demanding =
  (header: RegExp, isWanted = true): Fault =>
  ({ method, headers }) =>
    /PUT|POST/.test(method!) && Object.keys(headers).some(name => header.test(name)) !== isWanted
      ? INVALID
      : undefined

describe('S3 with faults', { tags: ['seaweedfs'] }, () => {
  test.for<[string, Fault]>([
    ['lacks DeleteObjects', ({ method }) => (method === 'POST' ? [501, 'NotImplemented'] : undefined)],
    ['demands Content-MD5', demanding(/md5/)],
    ['demands x-amz-checksum', demanding(/amz-checksum/)],
    ['rejects all checksums', demanding(/md5|checksum/, false)],
  ])('a server that %s is a store', async ([, fault]) => {
    await using scene = await startScene()
    scene.proxy.fault = fault
    await scene.cluster.store.set(scene.url)
    expect(await scene.namesIn('probes')).toEqual([])
  })

  test.for([
    ['s3:DeleteObject', /^(POST|DELETE)/],
    ['s3:PutObject', /^PUT/],
    ['s3:GetObject', /^GET.*GetObject/],
    ['s3:ListBucket', /list-type/],
  ] as const)('a bucket without %s is refused', async ([permission, denied]) => {
    await using scene = await startScene()
    scene.proxy.fault = ({ method, url }) => (denied.test(`${method} ${url}`) ? DENIED : undefined)
    await expect(scene.cluster.store.set(scene.url)).rejects.toThrow(`the credentials need ${permission}`)
    expect((await scene.cluster.store.get()).state).toBe('none')
  })

  test('a leader that may not write resigns, and so does the next one, whose key is refused', async () => {
    await using scene = await startScene()
    const { cluster, proxy } = scene
    await cluster.store.set(scene.url)
    const pids = [await scene.work('first'), await scene.work('second')]
    proxy.fault = ({ method, headers }) =>
      method === 'PUT' && headers['user-agent']!.includes('first') ? DENIED : undefined
    const backlog = await addBacklog(cluster)
    expect((await cluster.status()).leader?.pid).toBe(pids[1])

    proxy.fault = () => undefined
    scene.writeKey('second', 'revoked')
    await expectBacklog(cluster, backlog)
    expect((await cluster.status()).leader?.pid).toBe(pids[0])
    scene.writeKey('second')
    await eventually(async () => !(await scene.conclave('status')).includes('slow or down'), SLOWLY)
  })

  test('shelves and a value that fail hold up only their tasks, and `status` and `repair` name them', async () => {
    await using scene = await startScene()
    const { cluster, proxy } = scene
    const queue = cluster.queue('q')
    await cluster.store.set(scene.url)
    await scene.work('only')
    const backlog = await addBacklog(cluster)
    const bad = [...(await scene.namesIn('pages')).slice(0, 4), ...(await scene.namesIn('values'))]
    proxy.fault = ({ url }) =>
      bad.some(name => url!.includes(`${name}?`)) ? [500, 'InternalError'] : undefined
    await queue.resume()
    await (await queue.add('digestOf', 'last')).result()
    await eventually(async () => {
      const [{ damageTotals }, { succeeded }] = [await cluster.status(), await queue.stats()]
      return damageTotals?.records === 4 && succeeded + damageTotals.tasks === backlog.size
    }, SLOWLY)
    expect(await scene.conclave('status')).toMatch(/damage +4 records, \d+ tasks at risk/)
    const report = await scene.conclave('repair')
    for (const name of bad) expect(report).toContain(name)
    expect(report).toContain('does not give 5 objects now')
    proxy.fault = () => undefined
    await expectBacklog(cluster, backlog)
  })
})
