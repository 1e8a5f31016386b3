// What applications do, and what they must see on each route.

import { createServer } from 'node:http'
import { aborted } from 'node:util'
import { Config, Counter, GroupMembership, LeaderElection, Lock, TtlLocks, type Cluster } from 'conclave'
import { answerOf } from './answer.ts'
import type { Stage } from './probes.ts'

const HOUR = { delayMs: 3_600_000 }
const LARGE = 'é'.repeat(600_000)
const RICH = new Map([['at', [new Date(0), 2n ** 70n, new Uint8Array([1, 2])]]])

const served = (cluster: Cluster) => cluster.queue('served')
const thrown = (error: string) => `throws ${error}`

/** Runs the acts one after the other. */
async function answersOf(...acts: (() => unknown)[]) {
  const answers: unknown[] = []
  for (const act of acts) answers.push(await answerOf(act))
  return answers
}

async function valuesOf(job) {
  const values: unknown[] = []
  for await (const { value } of job.results({ ordered: true })) values.push(value)
  return values
}

type Story = readonly [title: string, tell: (stage: Stage) => Promise<unknown>, expected: unknown]

/** The ways to run one task. */
const RUNS: Record<
  string,
  (cluster: Cluster, task: string, input: unknown, options?: object) => Promise<unknown>
> = {
  'a queued task': async (cluster, task, input, options) =>
    (await served(cluster).add(task, input, options)).result(),
  'a job': async (cluster, task, input, options) =>
    (await valuesOf(await cluster.submit(task, [input], options)))[0],
  'a call': (cluster, task, input, options) => cluster.call(task, input, options),
  'a durable call': (cluster, task, input, options) =>
    cluster.call(task, input, { ...options, durable: true }),
}
const FAILURES = {
  'a queued task': 'TaskFailedError TASK_FAILED not-applied',
  'a job': 'TasksFailedError TASKS_FAILED not-applied',
  'a call': 'CallFailedError CALL_FAILED unknown',
  'a durable call': 'CallFailedError CALL_FAILED unknown',
}

export const STORIES: readonly Story[] = [
  ...Object.entries(RUNS).flatMap(([way, run]): Story[] => [
    [
      `${way} carries plain, rich and large values`,
      ({ cluster }) =>
        answersOf(
          () => run(cluster, 'echo', { at: new Date(0), none: undefined, text: 'a\n\u2028"' }),
          () => run(cluster, 'echo', RICH, { encoding: 'rich' }),
          async () => (await run(cluster, 'echo', LARGE)) === LARGE,
        ),
      [{ at: '1970-01-01T00:00:00.000Z', text: 'a\n\u2028"' }, RICH, true],
    ],
    [
      `${way} fails with its task`,
      ({ cluster }) => run(cluster, 'fail', null, { attempts: 1 }),
      thrown(FAILURES[way]),
    ],
  ]),
  [
    'a call names the error of its task',
    ({ cluster }) =>
      cluster.call('fail').catch(({ error: { name, code, message } }) => [name, code, message]),
    ['RangeError', 'PAPER', 'out of paper'],
  ],
  [
    'a call needs a node',
    ({ cluster }) => cluster.call('nowhere'),
    thrown('NoTaskNodeError NO_TASK_NODE not-applied retryable'),
  ],
  ...(['aborts', 'closes'] as const).map((how): Story => [
    `a caller that ${how} aborts its task`,
    async ({ route, begun }) => {
      const [cluster, aborter] = [await route.connect(), new AbortController()]
      const answer = answerOf(() => cluster.call('hang', how, { signal: aborter.signal }))
      const signal = await begun(how)
      await (how === 'aborts' ? aborter.abort() : cluster.close())
      await aborted(signal, cluster)
      return [await answer, signal.reason.abortCode]
    },
    [
      thrown(how === 'aborts' ? 'AbortedError ABORTED unknown' : 'ClosedError CLOSED unknown'),
      'TASK_CANCELLED',
    ],
  ]),
  [
    'a durable call that has begun has an unknown outcome after close()',
    async ({ route, begun }) => {
      const cluster = await route.connect()
      const answer = answerOf(() => cluster.call('hang', 'durable', { durable: true }))
      await begun('durable')
      await cluster.close()
      return answer
    },
    thrown('ClosedError CLOSED unknown'),
  ],
  [
    'a running task is cancelled once, and removed once',
    async ({ cluster, begun }) => {
      const task = await served(cluster).add('hang', 'cancelled')
      const signal = await begun('cancelled')
      const [cancel, remove] = [() => task.cancel(), () => task.remove()]
      return answersOf(
        cancel,
        () => aborted(signal, task).then(() => undefined),
        cancel,
        () => task.result(),
        remove,
        remove,
        () => task.info(),
      )
    },
    [
      true,
      undefined,
      false,
      thrown('TaskCancelledError TASK_CANCELLED not-applied'),
      true,
      false,
      thrown('TaskNotFoundError TASK_NOT_FOUND not-applied'),
    ],
  ],
  [
    'an own id and a dedup key make duplicates',
    async ({ cluster }) => {
      const add = async options => (await cluster.queue('twice').add('echo', 1, options)).isDuplicate
      return answersOf(
        ...[{ id: 'a' }, { id: 'a' }, { dedupKey: 'b' }, { dedupKey: 'b' }].map(each => () => add(each)),
      )
    },
    [false, true, false, true],
  ],
  [
    'a delayed task is changed, and runs now',
    async ({ cluster }) => {
      const task = await served(cluster).add('echo', 'old', HOUR)
      return answersOf(
        () => task.change({ input: 'new' }),
        () => task.runNow(),
        () => task.result(),
        () => task.runNow(),
      )
    },
    [true, true, 'new', false],
  ],
  [
    'a flow gets its event',
    async ({ cluster }) => {
      const task = await served(cluster).add('flow')
      await task.send('go', 2)
      return answersOf(
        () => task.result(),
        () => task.send('go', 3),
      )
    },
    [[1, 2], thrown('TaskNotFoundError TASK_NOT_FOUND not-applied')],
  ],
  [
    'a full queue refuses an add after its wait',
    async ({ cluster }) => {
      const queue = cluster.queue('full', { waitMs: 2_000 })
      await queue.configure({ maxBytes: 2_000 })
      await cluster.queue('full').add('echo', 'x'.repeat(3_000))
      return queue.add('echo', 'x'.repeat(3_000))
    },
    thrown('QueueFullError QUEUE_FULL not-applied retryable'),
  ],
  [
    'a job takes any iterable',
    ({ cluster }) =>
      answersOf(
        ...[
          'ab',
          new Set(['a', 'b']),
          (async function* () {
            yield* 'ab'
          })(),
          [],
        ].map(inputs => async () => valuesOf(await cluster.submit('echo', inputs))),
      ),
    [['a', 'b'], ['a', 'b'], ['a', 'b'], []],
  ],
  [
    'a job reports the error of its inputs',
    ({ cluster }) => {
      const broken = function* () {
        yield 1
        throw new SyntaxError('line 2')
      }
      return answersOf(
        () => cluster.submit('echo', broken()),
        () => cluster.submit('echo', [1n]),
      )
    },
    [thrown('SyntaxError'), thrown('JobInputError JOB_INPUT not-applied')],
  ],
  [
    'a job is found by its id, cancelled and removed',
    async ({ cluster }) => {
      const submit = (task: string) => cluster.submit(task, [1, 2], { ...HOUR, jobId: 'own' })
      const job = await submit('echo')
      return answersOf(
        async () => (await submit('echo')).taskCount,
        () => submit('fail'),
        () => job.retry(),
        () => job.cancel(),
        () => job.results(),
        () => job.remove(),
        () => job.remove(),
        () => cluster.job('own'),
      )
    },
    [
      2,
      thrown('UsageError USAGE not-applied'),
      thrown('JobStateError JOB_STATE not-applied'),
      undefined,
      thrown('JobCancelledError JOB_CANCELLED not-applied'),
      undefined,
      undefined,
      thrown('JobNotFoundError JOB_NOT_FOUND not-applied'),
    ],
  ],
  [
    'a schedule runs now, and is removed once',
    async ({ cluster }) => {
      const { schedules } = cluster
      await cluster.schedule('report', '0 0 29 2 *', 'echo', 'weekly', { queue: 'served' })
      const remove = () => schedules.remove('report')
      const run = async () => cluster.task((await schedules.runNow('report')).taskId!).result()
      return answersOf(run, remove, remove, () => cluster.schedule('report', 'often', 'echo'))
    },
    [
      'weekly',
      undefined,
      thrown('ScheduleNotFoundError SCHEDULE_NOT_FOUND not-applied'),
      thrown('UsageError USAGE not-applied'),
    ],
  ],
  [
    'a lock excludes another connection until its holder closes',
    async ({ route, cluster }) => {
      const holder = await route.connect()
      const [first, lock] = [await new Lock(holder.zk, '/door').acquire(), new Lock(cluster.zk, '/door')]
      const isLater = () => lock.withLock(({ fencingToken }) => fencingToken > first.fencingToken)
      return answersOf(
        () => lock.tryAcquire(),
        () => holder.close(),
        () => first.isHeld(),
        isLater,
      )
    },
    [null, undefined, false, true],
  ],
  [
    'an aborted submission stops reading, and closes its source',
    async ({ cluster }) => {
      const [stop, closed] = [new AbortController(), new AbortController()]
      let taken = 0
      async function* inputs() {
        try {
          for (;;) yield ++taken === 5 ? stop.abort() : taken
        } finally {
          closed.abort()
        }
      }
      const { name } = await cluster.submit('echo', inputs(), { signal: stop.signal }).catch(error => error)
      await aborted(closed.signal, closed)
      return [name, taken]
    },
    ['AbortError', 5],
  ],
  [
    'a failed submission leaves no job, and its id is free again',
    async ({ cluster }) => {
      const options = { jobId: 'failed-upload' }
      return answersOf(
        () => cluster.submit('echo', [1, 2n], options).catch(error => error.name),
        () => cluster.job(options.jobId).catch(error => error.name),
        async () => (await cluster.submit('echo', [1], options)).id,
      )
    },
    ['JobInputError', 'JobNotFoundError', 'failed-upload'],
  ],
  [
    'a closing service answers its open request, which adds a task, and the next instance leads',
    async ({ route }) => {
      const start = async (name: string) => {
        const cluster = await route.connect()
        const shop = cluster.service('shop')
        const answer = async () => {
          void cluster.close()
          const task = await cluster.lock('cart').withLock(() => served(cluster).add('echo', name))
          return task.result()
        }
        const server = createServer((_request, response) => {
          shop.asLeader(answer).then(
            text => response.end(text),
            error => response.writeHead(503, error.headers).end(error.message),
          )
        })
        await shop.register(server.listen(0, '127.0.0.1'))
        void shop.lead()
      }
      await Promise.all([start('a'), start('b')])
      const shop = (await route.connect()).service('shop')
      const ask = async () => (await shop.fetchLeader('/', { method: 'POST' })).text()
      return [await ask(), await ask()].sort()
    },
    ['a', 'b'],
  ],
  [
    'the other recipes share their state',
    async ({ route, cluster: { zk } }) => {
      const other = (await route.connect()).zk
      const owner = (name: string) => ({ owner: name, ttlMs: 3_600_000 })
      await new Counter(other, '/orders').add(2)
      await new Config(other, 'limits').set({ users: 3 })
      await new TtlLocks(other, '/carts').acquire('a', owner('first'))
      await new GroupMembership(other, '/farm', { id: 'a' }).start()
      await new LeaderElection(other, '/billing', { data: 'first' }).campaign()
      await using farm = new GroupMembership(zk, '/farm', { id: 'b' })
      return await answersOf(
        () => new Counter(zk, '/orders').add(),
        async () => (await new Config(zk, 'limits').get())?.value,
        () => new TtlLocks(zk, '/carts').tryAcquire('a', owner('second')),
        () => farm.start().then(() => [...farm.members.keys()].sort()),
        async () => String((await new LeaderElection(zk, '/billing').current())?.data),
      )
    },
    [3n, { users: 3 }, null, ['a', 'b'], 'first'],
  ],
]
