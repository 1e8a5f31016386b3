import { codeOf, ConclaveError, sleep } from '@conclave/core'
import { expect } from 'vitest'
import { MAX_VALUE_BYTES } from '../../../src/base/znodes/segment.ts'
import { MAX_INLINE_BYTES } from '../../../src/storage/values/value-reference.ts'
import { MEMORY_URL } from '../memory-store.ts'
import { SWEEPS_MS, type Script, type Story } from './pauses.ts'
import type { World } from './world.ts'

const large = (letter: string) => letter.repeat(MAX_INLINE_BYTES)
/** The inputs of jobs have a higher limit. */
const huge = (letter: string) => letter.repeat(MAX_VALUE_BYTES)
const brief = (text: string) => `${text[0]}${text.length}`
const PATIENT = { waitMs: 600_000 }

/** A call that rejects has promised nothing. */
function unlessRefused(error: unknown): undefined {
  if (!(error instanceof ConclaveError) || codeOf(error) === 'USAGE') throw error
  return undefined
}

async function resultsOf(job): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of job.results({ ordered: true })) values.push(brief(value))
  return values
}

/** A leader, a worker, a client that pauses, and another client that never does. */
async function startCluster(world: World, hasStore: boolean) {
  const [recorded, repeated] = [new Set<string>(), [] as string[]]
  const tasksOf = clock => ({
    echo: (text: string) => text,
    // Such an input is still needed after all sweeps.
    picky: (text: string) => (text[0] === 'p' && !world.isFinale ? Promise.reject(new Error('early')) : text),
    secondTry: async () => {
      if (recorded.has('failure')) return world.finale.promise.then(() => 'x')
      throw new Error('early')
    },
    listen: async (_input, context) => {
      await context.waitFor('finale')
      return context.waitFor('news')
    },
    flow: async (_input, context) => {
      const step = async (name: string, value: string) => {
        await sleep(clock, 200)
        const result = await context.step(name, () => (recorded.has(name) && repeated.push(name), value))
        recorded.add(name)
        return brief(result)
      }
      const steps = [await step('first', large('s')), await step('second', 't')]
      const job = await context.map('parts', 'echo', [huge('m'), 'n'])
      await context.waitFor('finale')
      return [...steps, ...(await resultsOf(job))]
    },
  })
  const other = await world.connect('other')
  if (hasStore) {
    await other.store.set(MEMORY_URL)
    await other.store.keep({ forMs: 0 })
  }
  const join = (nodeId: string) => world.join(nodeId, tasksOf)
  const [leader, worker] = [await join('leader'), await join('worker')]
  return { world, other, client: await world.connect('client'), leader, worker, join, recorded, repeated }
}

type Scene = Awaited<ReturnType<typeof startCluster>>

async function reusedJobId({ world, client, other }: Scene): Promise<Script> {
  const unlessTaken = (error: unknown) => {
    if (!String(error).includes('there is a job nightly already')) throw error
  }
  const options = { jobId: 'nightly', attempts: 2 }
  const [first, second] = [
    [large('a'), huge('p'), 'x'],
    [large('a'), huge('p'), 'yy', 'z'],
  ]
  const runFirst = async () => {
    const own = await client.submit('echo', first, options).catch(unlessTaken)
    if (own === undefined) return
    await resultsOf(own)
    await own.remove()
  }
  let job
  return {
    act: () => Promise.all([runFirst().catch(unlessRefused), world.sleep(SWEEPS_MS)]),
    async meanwhile() {
      while (job === undefined) {
        await (await other.job('nightly').catch(unlessRefused))?.remove()
        job = await other.submit('picky', second, options).catch(unlessTaken)
      }
    },
    async check() {
      await job.retry()
      expect(await resultsOf(job)).toEqual(second.map(brief))
    },
  }
}

async function sharedJobId({ client, other }: Scene): Promise<Script> {
  const inputs = ['a', 'b', 'c'].map(letter => large(letter))
  const jobs: unknown[] = []
  const submit = async cluster => jobs.push(await cluster.submit('echo', inputs, { jobId: 'once' }))
  return {
    act: () => submit(client).catch(unlessRefused),
    meanwhile: () => submit(other),
    async check() {
      for (const job of jobs) expect(await resultsOf(job)).toEqual(inputs.map(brief))
    },
  }
}

async function retryAtEndOfRetention({ world, other, recorded }: Scene): Promise<Script> {
  const job = await other.submit('secondTry', [null], { attempts: 3, retentionMs: 5_000 })
  await resultsOf(job).catch(unlessRefused)
  recorded.add('failure')
  let isRetried
  return {
    act: () => world.sleep(6_000),
    meanwhile: async () => (isRetried = await job.retry().then(() => true, unlessRefused)),
    check: async () => isRetried && expect(await resultsOf(job)).toEqual(['x1']),
  }
}

async function reusedScheduleName({ world, client, other }: Scene): Promise<Script> {
  const names = ['due', 'paused']
  await other.schedule('due', '5000', 'echo', 'old')
  await other.schedule('paused', '9000000', 'echo', 'old')
  return {
    act: () => Promise.all([client.schedules.pause('paused').catch(unlessRefused), world.sleep(4_000)]),
    async meanwhile() {
      for (const name of names) {
        await other.schedules.remove(name)
        await other.schedule(name, '9000000', 'echo', 'new')
      }
    },
    check: async () =>
      expect((await other.schedules.list()).map(({ input }) => input)).toEqual(['new', 'new']),
  }
}

async function flowWithMap({ world, other, join, repeated }: Scene): Promise<Script> {
  const queue = other.queue('flows', PATIENT)
  await (await queue.add('echo', 'x')).result()
  let task
  return {
    async act() {
      task = await queue.add('flow', null, { attempts: 5 })
      await world.sleep(2_000)
    },
    async meanwhile() {
      await join('spare')
    },
    async check() {
      await task.send('finale')
      expect(await task.result()).toEqual([large('s'), 't', huge('m'), 'n'].map(brief))
      expect(repeated, 'the steps that have run after their records').toEqual([])
    },
  }
}

/** The client is a script, which exits after its call. */
function largeValue(call: 'add' | 'send' | 'change') {
  return async ({ world, client, other }: Scene): Promise<Script> => {
    const queue = other.queue('mails')
    await queue.pause()
    const { id } = await queue.add(call === 'send' ? 'listen' : 'echo', 'x'.repeat(70_000))
    if (call === 'add') await queue.configure({ maxBytes: 65_536 })
    const calls = {
      add: async () => (await client.queue('mails', PATIENT).add('echo', large('a'))).id,
      send: () =>
        client
          .task(id)
          .send('news', large('a'))
          .then(() => id),
      change: async () => (await client.task(id).change({ input: large('a') })) && id,
    }
    let promised
    const script = async () => {
      promised = await calls[call]().catch(unlessRefused)
      await client.close()
    }
    const makeRoom = () => queue.configure({ maxBytes: null }).catch(unlessRefused)
    return {
      act: () => Promise.all([script(), world.sleep(20).then(makeRoom), world.sleep(SWEEPS_MS / 2)]),
      meanwhile: makeRoom,
      async check() {
        if (!promised) return
        await queue.resume()
        if (call === 'send') await other.task(id).send('finale')
        expect(brief(await other.task<string>(promised).result())).toBe(brief(large('a')))
      },
    }
  }
}

async function unansweredSweeps({ world, other }: Scene): Promise<Script> {
  const queue = other.queue('mails')
  await queue.pause()
  const task = await queue.add('echo', large('a'))
  const { network } = world
  return {
    act: async () => {},
    // The leader asks its own queues through its port, too.
    async meanwhile() {
      const accept = network.accepting({ host: 'leader', port: 1 })!
      network.serve('leader', 'silent')
      await world.sleep(2 * SWEEPS_MS)
      network.serve('leader', accept)
    },
    async check() {
      await queue.resume()
      expect(brief(await task.result())).toBe(brief(large('a')))
    },
  }
}

/** A backlog, which a store takes, and a job. Both end, and their values are swept. A restore brings all names back. */
async function startBacklog({ world, other }: Scene) {
  const queue = other.queue('mails')
  await queue.pause()
  const inputs = [large('a'), ...Array.from({ length: 12 }, (_, at) => 'x'.repeat(1_000 + at))]
  const tasks = await Promise.all(inputs.map(input => queue.add('echo', input)))
  const job = await other.submit('echo', [large('j')], { jobId: 'saved' })
  await world.sleep(5_000)
  await world.disk.makeFolder('/backups')
  const valuesFolder = '/backups/values'
  return {
    queue,
    backUp: cluster => cluster.backup('/backups/nightly', { valuesFolder }),
    restore: () => other.restore('/backups/nightly', { force: true, paused: true, valuesFolder }),
    finish: () =>
      Promise.all([queue.configure({ retentionMs: 5_000 }).then(() => queue.resume()), job.remove()]).catch(
        unlessRefused,
      ),
    checkJob: async () => expect(await resultsOf(job)).toEqual([brief(large('j'))]),
    async checkTasks() {
      const results = Promise.all(tasks.map(({ id }) => other.task<string>(id).result()))
      const [values] = await Promise.all([results, queue.resume()])
      expect(values.map(brief)).toEqual(inputs.map(brief))
    },
  }
}

async function backupOfDrainingCluster(scene: Scene): Promise<Script> {
  const { world, client, other } = scene
  const backlog = await startBacklog(scene)
  let [info, finishedAtMs]: [{ takenAtMs: number } | undefined, number] = [undefined, 0]
  return {
    act: async () => (info = await backlog.backUp(client).catch(unlessRefused)),
    meanwhile: () => ((finishedAtMs = world.clock.wallMs()), backlog.finish()),
    async check() {
      if (info === undefined) return
      await backlog.restore()
      await world.sleep(5_000)
      if (info.takenAtMs < finishedAtMs) await backlog.checkTasks()
      // A backup leaves out a job that its owner removes meanwhile.
      if (await other.job('saved').catch(unlessRefused)) await backlog.checkJob()
    },
  }
}

async function restoreDuringSweeps(scene: Scene): Promise<Script> {
  const backlog = await startBacklog(scene)
  await backlog.backUp(scene.other)
  await backlog.finish()
  return {
    act: () => scene.world.sleep(SWEEPS_MS),
    meanwhile: backlog.restore,
    check: () => Promise.all([backlog.checkTasks(), backlog.checkJob()]),
  }
}

async function growingBacklog({ world, client, other, join }: Scene): Promise<Script> {
  await other.queue('mails').pause()
  const promised = new Map<string, string>()
  const add = (cluster, letter: string) =>
    Promise.all(
      Array.from({ length: 12 }, async (_, at) => {
        const input = letter.repeat(1_000 + at)
        const task = await cluster.queue('mails', PATIENT).add('echo', input).catch(unlessRefused)
        if (task !== undefined) promised.set(task.id, input)
      }),
    )
  return {
    async act() {
      await add(client, 'a')
      await world.sleep(2_000)
      await other.queue('mails').resume().catch(unlessRefused)
      await world.sleep(SWEEPS_MS / 2)
    },
    meanwhile: () => Promise.all([join('spare'), add(other, 'b')]),
    async check() {
      await other.queue('mails').resume()
      for (const [id, input] of promised) expect(await other.task(id).result()).toBe(input)
    },
  }
}

const NODES = ['leader', 'worker']
const ALL = ['client', ...NODES]

function told(
  title: string,
  cast: readonly string[],
  script: (scene: Scene) => Promise<Script>,
  stores = [false, true],
): Story[] {
  return stores.map(hasStore => ({
    title: `${title}, ${hasStore ? 'with' : 'without'} a store`,
    isVariant: !hasStore && stores.includes(true),
    cast,
    begin: async world => script(await startCluster(world, hasStore)),
  }))
}

export const STORIES: readonly Story[] = [
  ...told('another job takes the id of a job', ALL, reusedJobId),
  ...told('two clients submit one job', ['client', 'leader'], sharedJobId, [false]),
  ...told('a job is retried as its retention ends', ['leader'], retryAtEndOfRetention, [false]),
  ...told('another schedule takes the name of a schedule', ['client', 'leader'], reusedScheduleName, [false]),
  ...told('a flow maps', NODES, flowWithMap),
  ...told('a script adds a large input to a full queue', ALL, largeValue('add')),
  ...told('a script sends a large event', ['client'], largeValue('send'), [false]),
  ...told('a script gives a task a large input', ['client', 'leader'], largeValue('change'), [false]),
  ...told('no leader answers the sweeps', [], unansweredSweeps),
  ...told('a backlog grows and drains', ['client', 'leader'], growingBacklog, [true]),
  ...told('a backlog drains during a backup', ['client'], backupOfDrainingCluster),
  ...told('a restore brings back what the sweeps delete', NODES, restoreDuringSweeps),
]
