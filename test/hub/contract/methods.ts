// Each method of the API, with arguments that work.

import { Barrier, Counter, LeaderElection, Lock, ReadWriteLock, Semaphore, type Cluster } from 'conclave'
import { DoubleBarrier, SharedValue } from 'conclave/recipes'

const NEVER = '0 0 29 2 *'
const HOUR = { delayMs: 3_600_000 }

/** The objects for one method. With `isPending`, its waits cannot end by themselves. */
type Subject = (cluster: Cluster, name: string, isPending: boolean) => Promise<object>

const queue: Subject = async (cluster, name, isPending) => {
  const own = cluster.queue(name)
  await (isPending ? own.add('echo', 1) : own.configure({}))
  return own
}

/** Another holder of the same client makes a right wait. */
const right =
  (make: (zk: Cluster['zk'], path: string) => { acquire(): Promise<unknown> }): Subject =>
  async ({ zk }, name, isPending) => {
    if (isPending) await make(zk, `/${name}`).acquire()
    return make(zk, `/${name}`)
  }

const SUBJECTS = {
  cluster: async cluster => cluster,
  queues: async cluster => cluster.queues,
  store: async cluster => cluster.store,
  queue,
  async schedules(cluster) {
    await cluster.schedule('leap', NEVER, 'echo')
    return cluster.schedules
  },
  async task(cluster, _name, isPending) {
    const task = await cluster.queue('served').add('echo', 1, isPending ? HOUR : {})
    if (!isPending) await task.result()
    return task
  },
  async job(cluster, _name, isPending) {
    const job = await cluster.submit('echo', [1], isPending ? HOUR : {})
    if (!isPending) for await (const _ of job.results());
    return job
  },
  lock: right((zk, path) => new Lock(zk, path)),
  semaphore: right((zk, path) => new Semaphore(zk, path, { permits: 1 })),
  writeLock: right((zk, path) => new ReadWriteLock(zk, path).write),
  async barrier({ zk }, name, isPending) {
    const barrier = new Barrier(zk, `/${name}`)
    if (isPending) await barrier.set()
    return barrier
  },
  doubleBarrier: async ({ zk }, name, isPending) => new DoubleBarrier(zk, `/${name}`, isPending ? 2 : 1),
  counter: async ({ zk }, name) => new Counter(zk, `/${name}`),
  value: async ({ zk }, name) => new SharedValue(zk, `/${name}`),
  election: async ({ zk }, name) => new LeaderElection(zk, `/${name}`),
} satisfies Record<string, Subject>

/** Stands for the options of a method, which have a `signal`. */
export const OPTIONS = Object.freeze({})

export interface Method {
  readonly title: string
  /** `once`: it returns. `waits`: only its pending subject makes it wait. `follows`: it never ends by itself. */
  readonly kind: 'once' | 'waits' | 'follows'
  readonly isRecipe: boolean
  readonly args: readonly unknown[]
  bind(cluster: Cluster, name: string, isPending?: boolean): Promise<(...args: unknown[]) => unknown>
}

const TABLE: [`${keyof typeof SUBJECTS}.${string}`, Method['kind'], ...unknown[]][] = [
  ['cluster.submit', 'once', 'echo', [1], OPTIONS],
  ['cluster.call', 'once', 'echo', 1, OPTIONS],
  ['cluster.schedule', 'once', 'other', NEVER, 'echo', 1, {}],
  ['cluster.job', 'once', 'finished'],
  ['cluster.status', 'once'],
  ['cluster.scale', 'once', null],
  ['cluster.drain', 'once', 'nobody', OPTIONS],
  ['cluster.undrain', 'once', 'nobody'],
  ['cluster.declareDead', 'once', 'nobody'],
  ['store.get', 'once', OPTIONS],
  ['schedules.list', 'once'],
  ['schedules.set', 'once', 'other', { times: NEVER, task: 'echo' }],
  ['schedules.pause', 'once', 'leap'],
  ['schedules.resume', 'once', 'leap'],
  ['schedules.runNow', 'once', 'leap'],
  ['schedules.remove', 'once', 'leap'],
  ['queues.exist', 'once', OPTIONS],
  ['queues.list', 'once', OPTIONS],
  ['queues.tasks', 'once', OPTIONS],
  ['queues.count', 'once', OPTIONS],
  ['queues.findByKey', 'once', 'key', OPTIONS],
  ['queues.failures', 'follows', OPTIONS],
  ['queue.add', 'once', 'echo', 1, OPTIONS],
  ['queue.addMany', 'once', [{ task: 'echo', input: 1 }], OPTIONS],
  ['queue.configure', 'once', { concurrency: 1 }, OPTIONS],
  ['queue.pause', 'once'],
  ['queue.resume', 'once'],
  ['queue.stats', 'once', OPTIONS],
  ['queue.list', 'once', OPTIONS],
  ['queue.count', 'once', OPTIONS],
  ['queue.failureGroups', 'once', OPTIONS],
  ['queue.backlogByKey', 'once', OPTIONS],
  ['queue.retryDead', 'once', OPTIONS],
  ['queue.discardDead', 'once', OPTIONS],
  ['queue.cancelAll', 'once', {}, OPTIONS],
  ['queue.retryAll', 'once', {}, OPTIONS],
  ['queue.discardAll', 'once', {}, OPTIONS],
  ['queue.runAllNow', 'once', {}, OPTIONS],
  ['queue.removeAll', 'once', {}, OPTIONS],
  ['queue.endWaits', 'once', OPTIONS],
  ['queue.empty', 'once', OPTIONS],
  ['queue.remove', 'once', OPTIONS],
  ['queue.drained', 'waits', OPTIONS],
  ['queue.events', 'follows', OPTIONS],
  ['queue.failures', 'follows', OPTIONS],
  ['task.result', 'waits', OPTIONS],
  ['task.events', 'waits', OPTIONS],
  ['task.info', 'once', OPTIONS],
  ['task.input', 'once', OPTIONS],
  ['task.cancel', 'once', OPTIONS],
  ['task.retry', 'once', OPTIONS],
  ['task.discard', 'once', OPTIONS],
  ['task.runNow', 'once', OPTIONS],
  ['task.change', 'once', { priority: 1 }, OPTIONS],
  ['task.send', 'once', 'event', 1, OPTIONS],
  ['task.remove', 'once', OPTIONS],
  ['job.results', 'waits', OPTIONS],
  ['job.outcomes', 'waits', OPTIONS],
  ['job.events', 'waits', OPTIONS],
  ['job.record', 'once'],
  ['job.pause', 'once'],
  ['job.resume', 'once'],
  ['job.retry', 'once'],
  ['job.cancel', 'once'],
  ['job.remove', 'once'],
  ['lock.withLock', 'waits', () => {}, OPTIONS],
  ['semaphore.withPermit', 'waits', () => {}, OPTIONS],
  ['writeLock.withLock', 'waits', () => {}, OPTIONS],
  ['barrier.wait', 'waits', OPTIONS],
  ['doubleBarrier.enter', 'waits', OPTIONS],
  ['counter.add', 'once', 1],
  ['counter.get', 'once'],
  ['value.set', 'once', 'red'],
  ['value.observe', 'follows', OPTIONS],
  ['election.observe', 'follows', OPTIONS],
]

export const METHODS: readonly Method[] = TABLE.map(([title, kind, ...args]) => ({
  title,
  kind,
  isRecipe: !/^(cluster|store|schedules|queues?|task|job)\./.test(title),
  args,
  async bind(cluster, name, isPending = false) {
    const [subject, method] = title.split('.') as [string, string]
    const target = await SUBJECTS[subject](cluster, name, isPending)
    return (...given) => target[method](...given)
  },
}))
