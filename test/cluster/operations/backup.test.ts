import { createHash, randomBytes } from 'node:crypto'
import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { checkBackup, connectCluster, type Cluster, type JoinOptions } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'

const NODE: Partial<JoinOptions> = {
  tasks: new URL('../support/restore-tasks.js', import.meta.url),
  slots: 4,
  threads: 1,
}
const DAY_MS = 86_400_000

const untilParked = (cluster: Cluster, id: string): Promise<unknown> =>
  eventually(async () => (await cluster.task(id).info()).steps?.some(({ name }) => name === 'go'), {
    what: 'the flow parks',
  })

describe('backup and restore', () => {
  test('other servers get queues, flows, jobs and large values under another name, before any node runs', async () => {
    await using source = await TaskCluster.start(NODE)
    const trace = source.path('trace')
    const queue = source.cluster.queue('q')
    const flow = await queue.add('parks', { trace })
    const done = await queue.add('repeat', 400_000)
    const dead = await queue.add('fails', null, { attempts: 1 })
    const later = await queue.add('echo', 'later', { delayMs: DAY_MS })
    await source.cluster.queue('paused').pause()
    const waiting = await source.cluster.queue('paused').add('lengthOf', 'z'.repeat(700_000))
    const job = await source.cluster.submit('repeat', [1, 500_000])
    await Promise.allSettled([
      done.result(),
      dead.result(),
      all(job.outcomes()),
      untilParked(source.cluster, flow.id),
    ])
    const { dueAtMs } = await later.info()
    const saved = await source.cluster.backup(source.path('backup'))
    expect(saved).toMatchObject({
      cluster: 'default',
      hasQueues: true,
      jobs: 2,
      largeValues: 5,
      missingHosts: [],
    })
    expect(statSync(source.path('backup'))).toMatchObject({ size: saved.bytes, mode: 0o100600 })
    expect(await checkBackup(source.path('backup'))).toEqual(saved)
    const { data: secret } = await source.cluster.zk.getData('/conclave/default/secret')
    expect(readFileSync(source.path('backup')).includes(secret!)).toBe(false)
    const afterwards = await queue.add('echo', 'lost')

    await using target = await TaskCluster.start()
    await using copy = await connectCluster({ connect: target.connect, cluster: 'copy' })
    chmodSync(source.path('backup'), 0o400)
    const restored = await copy.restore(source.path('backup'), { valuesFolder: target.path('') })
    expect(restored.localFolder).toContain(target.path('conclave-values-'))
    await target.join({ ...NODE, cluster: 'copy' })
    await copy.task(flow.id).send('go', 'now')
    expect(await copy.task(flow.id).result()).toEqual([300_000, 300_001, [1, 2, 3], 'now'])
    expect(source.lines('trace')).toEqual(['step'])
    expect(await copy.task(done.id).result()).toHaveLength(400_000)
    expect(await copy.task(dead.id).info()).toMatchObject({ state: 'dead' })
    expect(await copy.task(later.id).info()).toMatchObject({ state: 'delayed', dueAtMs })
    await copy.queue('paused').resume()
    expect(await copy.task(waiting.id).result()).toBe(700_000)
    const results = await all((await copy.job<string>(job.id)).results({ ordered: true }))
    expect(results.map(({ value }) => value.length)).toEqual([1, 500_000])
    await expect(copy.task(afterwards.id).info()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    expect((await copy.status()).leader!.fencingToken).toBeGreaterThan(
      (await source.cluster.status()).leader!.fencingToken,
    )
  })

  test(
    'adds that no leader has taken keep their order and their times, and `paused` holds them back',
    { tags: ['quick'] },
    async () => {
      await using scene = await TaskCluster.start()
      const trace = scene.path('trace')
      const queue = scene.cluster.queue('q')
      const tasks = []
      for (const name of 'abcdefghijkl')
        tasks.push(await queue.add('gated', { trace, name }, { orderKey: 'k' }))
      const later = await queue.add('echo', 1, { delayMs: DAY_MS })
      const { takenAtMs } = await scene.cluster.backup(scene.path('backup'))
      await using copy = await connectCluster({ connect: scene.connect, cluster: 'copy' })
      await copy.restore(scene.path('backup'), { paused: true })
      await scene.join({ ...NODE, cluster: 'copy' })
      expect((await copy.task(later.id).info()).dueAtMs).toBeLessThanOrEqual(takenAtMs + DAY_MS)
      await all((await copy.submit('echo', [1])).outcomes())
      expect(await copy.queue('q').stats()).toMatchObject({ settings: { isPaused: true } })
      expect(scene.lines('trace')).toEqual([])
      await copy.queue('q').resume()
      await copy.task(tasks.at(-1)!.id).result()
      expect(scene.lines('trace').join('')).toBe('abcdefghijkl')
    },
  )

  test('a cluster with data is refused, and with `force` its nodes, producers and readers go on', async () => {
    await using scene = await TaskCluster.start(NODE, NODE)
    const { cluster } = scene
    const [trace, gate, file] = [scene.path('trace'), scene.path('gate'), scene.path('backup')]
    const queue = cluster.queue('q')
    const flow = await queue.add('parks', { trace: scene.path('flow') })
    await untilParked(cluster, flow.id)
    await cluster.backup(file)
    const ada = await queue.add('gated', { trace, gate, name: 'Ada' })
    await eventually(() => scene.lines('trace').length === 1, { what: "Ada's task" })
    await expect(cluster.restore(file)).rejects.toMatchObject({
      code: 'CLUSTER_HAS_DATA',
      message: "cluster 'default' has queues and jobs, which a restore would delete",
    })
    expect(await ada.info()).toMatchObject({ state: 'running' })
    const waits = Promise.allSettled([ada.result(), flow.result()])
    expect(await cluster.restore(file, { force: true })).toMatchObject({ localFolder: undefined })
    scene.write('gate')
    const bob = await queue.add('gated', { trace, name: 'Bob' })
    expect(bob.id).not.toBe(ada.id)
    expect(await bob.result()).toBe('Bob')
    await flow.send('go', 1)
    expect(await waits).toMatchObject([
      { reason: { code: 'TASK_NOT_FOUND' } },
      { value: [300_000, 300_001, [1, 2, 3], 1] },
    ])
  })

  test('after an interrupted restore nothing runs, and the next restore needs no `force`', async () => {
    await using scene = await TaskCluster.start()
    const trace = scene.path('trace')
    const jobs = []
    for (const name of 'abc') jobs.push(await scene.cluster.submit('gated', [{ trace, name }]))
    await scene.cluster.backup(scene.path('backup'))
    await using copy = await connectCluster({ connect: scene.connect, cluster: 'copy' })
    const multi = copy.zk.multi.bind(copy.zk)
    const cut = vi.spyOn(copy.zk, 'multi').mockImplementation(async (ops, options) => {
      if (ops.some(({ path }) => path.endsWith(jobs[2]!.id))) throw new Error('cut')
      return multi(ops, options)
    })
    await expect(copy.restore(scene.path('backup'))).rejects.toThrow('cut')
    cut.mockRestore()
    expect((await copy.zk.getChildren('/conclave/copy/jobs')).children).toHaveLength(2)
    await scene.join({ ...NODE, cluster: 'copy' })
    await eventually(() => scene.logs.some(({ message }) => message === 'the leader runs nothing'))
    const uses = [
      () => copy.submit('echo', [1]),
      () => copy.queue('q').add('echo', 1),
      () => copy.backup(scene.path('half')),
    ]
    for (const use of uses) await expect(use()).rejects.toMatchObject({ code: 'RESTORING' })
    expect(scene.lines('trace')).toEqual([])
    await copy.restore(scene.path('backup'))
    for (const { id } of jobs) await all((await copy.job(id)).results())
    expect(scene.lines('trace').sort()).toEqual(['a', 'b', 'c'])
    expect(readdirSync(scene.path('')).filter(name => name.startsWith('half'))).toEqual([])
  })

  test('a file that is cut or changed at any byte is refused, and nothing changes', async () => {
    await using scene = await TaskCluster.start()
    await scene.cluster.queue('q').add('echo', 1)
    const [file, bad] = [scene.path('backup'), scene.path('bad')]
    await scene.cluster.backup(file)
    const whole = readFileSync(file)
    const reasonOf = (bytes: Uint8Array | string): Promise<unknown> => {
      writeFileSync(bad, bytes)
      return checkBackup(bad).catch((error: Error & { code: string }) => `${error.code} ${error.message}`)
    }
    for (let at = 0; at < whole.length; at++) {
      expect(await reasonOf(whole.subarray(0, at))).toMatch(
        /^CORRUPT_BACKUP .*: it is (cut off after \d+ bytes|empty)$/,
      )
      expect(await reasonOf(whole.with(at, whole[at]! ^ (1 << (at % 8))))).toMatch(/^CORRUPT_BACKUP /)
    }
    const resigned = (from: string, to: string): Buffer => {
      const body = Buffer.from(whole.subarray(0, -32).toString('latin1').replace(from, to), 'latin1')
      return Buffer.concat([body, createHash('sha256').update(body).digest()])
    }
    expect(await reasonOf(resigned('"end","format":1', '"end","format":2'))).toMatch(/^NEWER_FORMAT /)
    expect(await reasonOf(resigned('"queues/head"', '"queues/../x"'))).toMatch(/is not Conclave's$/)
    expect(await reasonOf(gzipSync(whole))).toMatch(/run gunzip first$/)
    expect(await reasonOf(Buffer.concat([whole, whole]))).toMatch(/other data follow its end/)
    expect(await reasonOf(randomBytes(100).fill(0, 0, 2))).toMatch(/does not begin like/)
    const before = await scene.cluster.zk.exists('/conclave/default')
    await expect(scene.cluster.restore(bad, { force: true })).rejects.toMatchObject({
      code: 'CORRUPT_BACKUP',
    })
    expect(await scene.cluster.zk.exists('/conclave/default')).toEqual(before)
  })

  test('a large value whose file is damaged fails the backup, unless that is allowed', async () => {
    await using scene = await TaskCluster.start(NODE)
    await all((await scene.cluster.submit('repeat', [300_000, 300_001])).outcomes())
    const folder = readdirSync(scene.path('')).find(name => name.startsWith('conclave-values-'))!
    scene.write(`${folder}/${readdirSync(scene.path(folder))[0]}`, '"other"')
    await expect(scene.cluster.backup(scene.path('backup'))).rejects.toMatchObject({
      code: 'BACKUP_INCOMPLETE',
    })
    expect(await scene.cluster.backup(scene.path('backup'), { allowMissingValues: true })).toMatchObject({
      lacks: '1 large value',
      largeValues: 1,
      damagedValues: 1,
    })
  })

  test('a host whose node does not answer fails a backup that needs its values, unless that is allowed', async () => {
    await using scene = await TaskCluster.start({ ...NODE, advertisedHost: '127.0.0.2', host: '127.0.0.1' })
    await eventually(async () => (await scene.cluster.status()).leader)
    expect(await scene.cluster.backup(scene.path('backup'))).toMatchObject({ missingHosts: [] })
    await scene.cluster.submit('repeat', [300_000])
    await eventually(async () => (await scene.cluster.status()).jobs[0]?.state === 'finished')
    await expect(scene.cluster.backup(scene.path('backup'))).rejects.toMatchObject({
      code: 'VALUES_UNREACHABLE',
    })
    expect(await scene.cluster.backup(scene.path('backup'), { allowMissingValues: true })).toMatchObject({
      missingHosts: ['127.0.0.2'],
    })
  })

  test('a backup replaces only a backup', async () => {
    await using scene = await TaskCluster.start()
    await scene.cluster.submit('echo', [1])
    scene.write('notes', 'mine')
    await expect(scene.cluster.backup(scene.path('notes'))).rejects.toThrow('exists and is no backup')
    await expect(scene.cluster.backup(scene.path('data'))).rejects.toThrow('exists and is no backup')
    await expect(scene.cluster.backup(scene.path('no/file'))).rejects.toThrow('there is no folder')
    scene.write('backup')
    await scene.cluster.backup(scene.path('backup'))
    await scene.cluster.submit('echo', [2])
    expect(await scene.cluster.backup(scene.path('backup'))).toMatchObject({ jobs: 2, hasQueues: false })
  })

  test('a secured cluster is saved only with its identity, and restored with the identity of the target', async () => {
    await using scene = await TaskCluster.start()
    const as = (user: string, cluster: string): Promise<Cluster> =>
      connectCluster({
        connect: scene.connect,
        cluster,
        auth: [{ scheme: 'digest', auth: `${user}:secret` }],
      })
    await using ada = await as('ada', 'shop')
    await using bob = await as('bob', 'shop')
    await using copy = await as('bob', 'copy')
    const file = scene.path('backup')
    await ada.queue('q').add('echo', 1)
    const job = await ada.submit('echo', [1])
    await expect(bob.backup(file)).rejects.toThrow('belongs to other identities')
    expect(await ada.backup(file)).toMatchObject({ isProtected: true })
    await expect(bob.restore(file, { force: true })).rejects.toThrow('belongs to other identities')
    expect(await copy.restore(file)).toMatchObject({ hasLostProtection: false })
    for (const path of ['queues/inbox', `jobs/${job.id}/inputs/0000000000`])
      await expect(ada.zk.getData(`/conclave/copy/${path}`)).rejects.toMatchObject({ code: 'NO_AUTH' })
    expect(await scene.cluster.restore(file)).toMatchObject({ hasLostProtection: true })
  })
})
