import { threadId } from 'node:worker_threads'
import { eventually } from '@conclave/testing'
import { joinCluster, RetryLaterError, UnrecoverableError } from 'conclave'
import { hubScene } from '../../hub/support/scene.ts'
import { addEach, fail, gate, HOUR, reach, stateOf, statesOf, type Rows } from './row.ts'
import { loadBullMq } from './scenes.ts'

const ISOLATED = new URL('./isolated.mjs', import.meta.url)
const HERE = `${process.pid}/${threadId}`

const sumOf = numbers => numbers.reduce((sum, each) => sum + each)

/** Stops a worker during the first of two jobs. Tells whether the call has waited, between the states before and after. */
async function stopWhileRunning(queue, start, stop) {
  const { hold, reached, open } = gate()
  const worker = await start(hold)
  const added = await addEach(queue, [1, 2])
  await reached()
  let hasStopped = false
  const stopping = stop(worker).then(() => (hasStopped = true))
  const before = await stateOf(added[0])
  const hasWaited = !hasStopped
  open()
  await stopping
  return [before, hasWaited, ...(await statesOf(added))]
}

export const WORKER_ROWS: Rows = {
  '`new Worker(name, processor, { concurrency })`': {
    async bullmq({ queue, newWorker }) {
      const { hold, reached } = gate()
      const jobs = await addEach(queue, [1, 2, 3])
      newWorker(hold, { concurrency: 2 })
      await reached(2)
      return statesOf(jobs)
    },
    async conclave({ queue }) {
      const { hold, reached } = gate()
      const tasks = await addEach(queue, [1, 2, 3])
      await queue.work(hold, { concurrency: 2 })
      await reached(2)
      return statesOf(tasks)
    },
    sees: ['active', 'active', 'waiting'],
  },
  '`worker.concurrency = n`': {
    async bullmq({ queue, newWorker }) {
      const { hold, reached } = gate()
      newWorker(hold).concurrency = 3
      await addEach(queue, [1, 2, 3, 4])
      return reached(3)
    },
    async conclave({ queue }) {
      const { hold, reached } = gate()
      const worker = await queue.work(hold)
      worker.concurrency = 3
      await addEach(queue, [1, 2, 3, 4])
      return reached(3)
    },
    sees: 3,
  },
  '`worker.pause(true)`, `resume()`': {
    async bullmq({ queue, newWorker, resultOf }) {
      const { hold, reached, open } = gate()
      const [first, second] = await addEach(queue, [1, 2])
      const worker = newWorker(hold)
      await reached()
      await worker.pause(true)
      open()
      const seen = [await resultOf(first), await stateOf(second)]
      await eventually(() => !worker.isRunning())
      await worker.resume()
      return [...seen, await resultOf(second)]
    },
    async conclave({ queue }) {
      const { hold, reached, open } = gate()
      const [first, second] = await addEach(queue, [1, 2])
      const worker = await queue.work(hold)
      await reached()
      await worker.pause()
      open()
      const seen = [await first.result(), await stateOf(second)]
      await worker.resume()
      return [...seen, await second.result()]
    },
    sees: ['done', 'waiting', 'done'],
  },
  '`worker.pause()`, which waits for running jobs': {
    bullmq: ({ queue, newWorker }) => stopWhileRunning(queue, newWorker, worker => worker.pause()),
    conclave: ({ queue }) =>
      stopWhileRunning(
        queue,
        run => queue.work(run),
        worker => worker.close(),
      ),
    sees: ['active', true, 'completed', 'waiting'],
  },
  '`worker.close()`': {
    bullmq: ({ queue, newWorker }) => stopWhileRunning(queue, newWorker, worker => worker.close()),
    conclave: ({ queue }) =>
      stopWhileRunning(
        queue,
        run => queue.work(run),
        worker => worker.close(),
      ),
    sees: ['active', true, 'completed', 'waiting'],
  },
  '`worker.close(true)`': {
    async bullmq({ queue, newWorker }) {
      const { hold, reached } = gate()
      const job = await queue.add('run', 1)
      const worker = newWorker(hold)
      await reached()
      await worker.close(true)
      return stateOf(job)
    },
    async conclave({ queue }) {
      const { hold, reached } = gate()
      const task = await queue.add('run', 1)
      const worker = await queue.work(hold)
      await reached()
      await worker.close(true)
      return reach(task, 'waiting')
    },
    sees: 'active',
    seesInConclave: 'waiting',
  },
  '`maxStalledCount`': {
    async bullmq({ queue, newWorker }) {
      const options = { maxStalledCount: 1, lockDuration: 100, stalledInterval: 100 }
      const job = await queue.add('run', 1)
      for (let deaths = 0; deaths < 2; deaths++) {
        const { hold, reached } = gate()
        const worker = newWorker(hold, options)
        await reached()
        await worker.close(true)
      }
      newWorker(async () => 'done', { ...options, lockDuration: HOUR })
      return reach(job, 'failed')
    },
    async conclave() {
      await using scene = await hubScene({ workerTimeoutMs: 4_000 })
      const input = { name: 'it', file: `${scene.folder}/never` }
      const task = await (await scene.connect()).queue('q').add('run', input, { attempts: 1, maxLosses: 1 })
      for (let deaths = 0; deaths < 2; deaths++) {
        const worker = await scene.worker()
        await eventually(() => worker.stdout.includes('began it'))
        await reach(task, 'active')
        await worker.kill()
      }
      return await reach(task, 'failed')
    },
    sees: 'failed',
  },
  'sandboxed processors': {
    async bullmq({ queue, newWorker, resultOf }) {
      newWorker(ISOLATED, { workerForkOptions: { execArgv: [] } })
      return (await resultOf(await queue.add('where', null))) !== HERE
    },
    async conclave({ queue, connect }) {
      await using _ = await joinCluster({ connect, tasks: ISOLATED, queues: { [queue.name]: 1 } })
      return (await (await queue.add('where')).result()) !== HERE
    },
    sees: true,
  },
  '`job.name`, `job.id`, `job.timestamp`, `opts.attempts`': {
    async bullmq({ queue, newWorker, resultOf }) {
      const { timestamp } = await queue.add('greet', 1, { jobId: 'ada', attempts: 4 })
      newWorker(async job => [job.name, job.id, job.timestamp === timestamp, job.opts.attempts])
      return resultOf(await queue.getJob('ada'))
    },
    async conclave({ queue }) {
      const { addedAtMs } = await (await queue.add('greet', 1, { id: 'ada', attempts: 4 })).info()
      await queue.work((_, it) => [
        it.task,
        it.ownId ?? it.taskId,
        it.addedAtMs === addedAtMs,
        it.maxAttempts,
      ])
      return queue.task('ada').result()
    },
    sees: ['greet', 'ada', true, 4],
  },
  '`job.attemptsMade`': {
    async bullmq({ queue, newWorker }) {
      const seen = []
      newWorker(async ({ attemptsMade }) => seen.push(attemptsMade) && fail())
      await reach(await queue.add('run', 1, { attempts: 2 }), 'failed')
      return seen
    },
    async conclave({ queue }) {
      const seen = []
      await queue.work((_, { attempt }) => seen.push(attempt - 1) && fail())
      await reach(await queue.add('run', 1, { attempts: 2 }), 'failed')
      return seen
    },
    sees: [0, 1],
  },
  '`UnrecoverableError`': {
    async bullmq({ bull, queue, newWorker }) {
      const runs = []
      newWorker(({ data }) => runs.push(data) && Promise.reject(new bull.UnrecoverableError('no')))
      for (const job of await addEach(queue, [0, 1], { attempts: 3 })) await reach(job, 'failed')
      return runs
    },
    async conclave({ queue }) {
      const runs = []
      const classes = [UnrecoverableError, loadBullMq().UnrecoverableError]
      await queue.work(at => runs.push(at) && Promise.reject(new classes[at]('no')))
      for (const task of await addEach(queue, [0, 1], { attempts: 3 })) await reach(task, 'failed')
      return runs
    },
    sees: [0, 1],
  },
  '`queue.rateLimit`, `RateLimitError`, `removeRateLimitKey()`': {
    async bullmq({ bull, queue, newWorker, resultOf }) {
      const limiter = { max: 100, duration: 1 }
      const { hold, reached, open } = gate()
      const jobs = await addEach(queue, [1, 2])
      const ask = () => hold().then(() => queue.rateLimit(HOUR))
      const worker = newWorker(() => ask().then(() => Promise.reject(new bull.RateLimitError())), { limiter })
      await reached()
      open()
      await reach(jobs[0], 'waiting')
      await worker.close()
      await queue.removeRateLimitKey()
      newWorker(async ({ data }) => data, { limiter })
      return [await reached(), await Promise.all(jobs.map(resultOf))]
    },
    async conclave({ queue }) {
      const { hold, reached, open } = gate()
      const tasks = await addEach(queue, [1, 2])
      const error = new RetryLaterError({ delayMs: HOUR, scope: 'queue' })
      const worker = await queue.work(() => hold().then(() => Promise.reject(error)))
      await reached()
      open()
      await reach(tasks[0], 'delayed')
      await worker.close()
      await queue.endWaits()
      await queue.work(input => input)
      return [await reached(), await Promise.all(tasks.map(task => task.result()))]
    },
    sees: [1, [1, 2]],
  },
  '`job.moveToDelayed`, `DelayedError`': {
    async bullmq({ bull, queue, newWorker, resultOf }) {
      let runs = 0
      newWorker(async (job, token) => {
        if (++runs > 1) return runs
        await job.moveToDelayed(Date.now() + HOUR, token)
        throw new bull.DelayedError()
      })
      const job = await queue.add('run', 1)
      await reach(job, 'delayed')
      await job.promote()
      return resultOf(job)
    },
    async conclave({ queue }) {
      let runs = 0
      await queue.work(() => (++runs > 1 ? runs : Promise.reject(new RetryLaterError({ delayMs: HOUR }))))
      const task = await queue.add('run', 1)
      await reach(task, 'delayed')
      await task.runNow()
      return task.result()
    },
    sees: 2,
  },
  '`FlowProducer`, `getChildrenValues()`': {
    async bullmq({ queue, newWorker, newFlowProducer, resultOf }) {
      newWorker(async job =>
        job.name === 'twice' ? 2 * job.data : sumOf(Object.values(await job.getChildrenValues())),
      )
      const children = [1, 2].map(data => ({ name: 'twice', data, queueName: queue.name }))
      return resultOf((await newFlowProducer().add({ name: 'sum', queueName: queue.name, children })).job)
    },
    async conclave({ queue }) {
      await queue.work({
        twice: n => 2 * n,
        sum: async (_, { spawn }) =>
          sumOf(await Promise.all([1, 2].map(n => spawn(`part ${n}`, 'twice', n)))),
      })
      return (await queue.add('sum')).result()
    },
    sees: 6,
  },
}
