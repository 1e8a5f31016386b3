// The hub returns with its key and secrets, but without its data, while its applications keep running.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { hashOfToken } from '@conclave/core'
import { readServiceProblems } from '@conclave/discovery'
import { newPrivateKey } from '@conclave/hub'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { conclave, start } from './support/command.ts'
import { all, hubScene } from './support/scene.ts'

const SECRET = `conclave_${'a'.repeat(32)}`

async function wipeableScene() {
  const secrets = [{ name: 'preset', scope: 'work', sha256: hashOfToken(SECRET), isPreset: true }] as const
  const scene = await hubScene({ presets: { privateKey: newPrivateKey(), secrets } })
  scene.url = scene.url.replace(/app:[^@]*/, `preset:${SECRET}`)
  let disks = 0
  return Object.assign(scene, {
    startEmpty: () => scene.start({ dataDir: join(scene.folder, `disk-${++disks}`) }),
  })
}

const codeOf = (call: Promise<unknown>) => call.catch(error => error.code)

test('empty disk - waits for lost tasks reject, although nobody adds a task', { tags: ['ci'] }, async () => {
  await using scene = await wipeableScene()
  const cluster = await scene.connect()
  const queue = cluster.queue('q')
  const task = await queue.add('run', 1, { id: 'first' })
  const job = await cluster.submit('twice', [1])
  const waits = [task.result(), queue.task('first').result(), all(job.results()), queue.drained()].map(codeOf)
  await task.info()
  await scene.hub.close()
  await scene.startEmpty()
  expect(await Promise.all(waits)).toEqual(['TASK_NOT_FOUND', 'TASK_NOT_FOUND', 'JOB_NOT_FOUND', undefined])
})

test(
  'empty disk - waiting and new adds reach the old worker, also after a second loss',
  { tags: ['ci'] },
  async () => {
    await using scene = await wipeableScene()
    const queue = (await scene.connect()).queue('q')
    await (await scene.connect()).queue('q').work({ run: (input: string) => input.length })
    const run = async (length: number) =>
      (await queue.add('run', 'x'.repeat(length), { orderKey: 'key' })).result()
    expect(await run(1)).toBe(1)
    for (let loss = 0; loss < 2; loss++) {
      await scene.hub.close()
      await expect(queue.stats({ timeoutMs: 200 })).rejects.toThrow('200')
      const waiting = run(2)
      await scene.startEmpty()
      expect([await waiting, await run(3), await run(1_000_000)]).toEqual([2, 3, 1_000_000])
    }
  },
)

test(
  'empty disk - fallen tokens are a problem until they are raised and the low terms end',
  { timeout: 180_000 },
  async () => {
    await using scene = await wipeableScene()
    const warnings: string[] = []
    const options = { sessionTimeoutMs: 4_000, logger: { log: (_, message) => warnings.push(message) } }
    const [replica, locker] = [await scene.connect(options), await scene.connect(options)]
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => replica.zk.create(`/history-${at}`)))
    const shop = replica.service('shop')
    await shop.register(createServer((_, response) => response.end()).listen(0, '127.0.0.1'), { noticeMs: 0 })
    const shards = shop.shards(2, () => {})
    const stop = new AbortController()
    const running = [shop.lead(undefined, { signal: stop.signal }), shards.serve({ signal: stop.signal })]
    const tokenOf = ({ fencingToken }): bigint => fencingToken
    const lock = () => locker.lock('deploy').withLock(tokenOf)
    const tokens = () => Promise.all([shop.asLeader(tokenOf), shards.asOwner('key', tokenOf), lock()])
    const reporters = async () => (await readServiceProblems(locker.zk)).map(({ service }) => service)
    await eventually(tokens)

    await scene.hub.close()
    await scene.startEmpty()
    await eventually(async () => (await tokens()).every(token => token < 1_000n), { everyMs: 500 })
    await eventually(async () => expect(await reporters()).toEqual(['/locks/deploy', 'shop']))
    for (const call of [shop.fetch('/'), shop.fetchLeader('/'), shop.fetchOwner('key', '/')])
      expect((await call).ok).toBe(true)
    const env = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'operator', scope: 'operate' }) }
    for (const command of ['status', 'doctor'])
      expect((await conclave([command], env)).stdout.replace(/\s+/g, ' ')).toContain(
        'conclave zk raise-tokens',
      )
    expect(warnings.filter(message => message.includes('zk raise-tokens'))).toHaveLength(2)

    expect(await conclave(['zk', 'raise-tokens'], env)).toMatchObject({ code: 0, stderr: '' })
    await eventually(async () => expect(await reporters()).toEqual(['shop']))
    stop.abort()
    await Promise.all(running)
    void shop.lead()
    void shards.serve()
    expect((await eventually(tokens)).every(token => token > 2n ** 53n)).toBe(true)
    await eventually(async () => expect(await reporters()).toEqual([]))
  },
)

test('empty disk - a lost task frees its slot, and streams and watches continue', async () => {
  await using scene = await wipeableScene()
  const cluster = await scene.connect({ sessionTimeoutMs: 4_000 })
  const [queue, config] = [cluster.queue('q'), cluster.config('shop')]
  const configure = async (name: string) => {
    const operator = await scene.connect({ connect: await scene.hub.addSecret({ name, scope: 'operate' }) })
    await operator.config('shop').set(name)
    await operator.close()
  }
  for (const value of ['first', 'second']) await configure(value)
  const settings = await config.watch()
  const seen: string[] = []
  const hold = (_, { signal }) => {
    seen.push('held')
    return once(signal, 'abort')
  }
  await queue.work({ hold, run: () => 'done' }, { concurrency: 1 })
  const follow = async () => {
    for await (const { type } of queue.events()) seen.push(type)
  }
  follow().catch(() => {})
  await queue.add('hold', null, { orderKey: 'key' })
  await eventually(() => seen.includes('held'))

  await scene.hub.close()
  await scene.startEmpty()
  await configure('third')
  await eventually(() => settings.current?.value === 'third')
  expect(await (await queue.add('run', null, { orderKey: 'key' })).result()).toBe('done')
  await eventually(() => expect(seen).toContain('succeeded'))
})

test('empty disk - a durable call that has started has an unknown outcome', { tags: ['ci'] }, async () => {
  await using scene = await wipeableScene()
  const [cluster, payments] = [await scene.connect(), []]
  await cluster
    .queue('q')
    .work({ pay: (amount, { signal }) => (payments.push(amount), once(signal, 'abort')) })
  const call = cluster.call('q#pay', 1, { durable: true, timeoutMs: 100_000 }).catch(error => error)
  await eventually(() => payments.length === 1)
  await scene.hub.close()
  await scene.startEmpty()
  expect(await call).toMatchObject({ outcome: 'unknown', message: expect.stringContaining('may have run') })
})

test('empty disk - an agent warns that its stopped program runs again', async () => {
  await using scene = await wipeableScene()
  const env = { CONCLAVE_CONNECT: scene.url }
  await using up = start(['up', '--name', 'web', '-n', '1', '--', 'sleep', '600'], env, scene.folder)
  await eventually(() => up.stderr.includes('Ctrl-C'))
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  expect(await conclave(['stop', '--name', 'web', '--connect', operator])).toMatchObject({ code: 0 })
  await scene.hub.close()
  await scene.startEmpty()
  await eventually(() => expect(up.stderr).toContain("repeat 'conclave stop'"))
})
