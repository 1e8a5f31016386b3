import { addEach, fail, gate, HOUR, reach, stateOf, statesOf, type Rows } from './row.ts'

export const QUEUE_ROWS: Rows = {
  '`job.waitUntilFinished(queueEvents)`': {
    async bullmq({ queue, newWorker, queueEvents }) {
      newWorker(async ({ data }) => data || fail())
      const jobs = await addEach(queue, [7, 0])
      return Promise.all(jobs.map(job => job.waitUntilFinished(queueEvents).catch(({ message }) => message)))
    },
    async conclave({ queue }) {
      await queue.work(input => input || fail())
      const tasks = await addEach(queue, [7, 0])
      return Promise.all(tasks.map(task => task.result().catch(({ error }) => error.message)))
    },
    sees: [7, 'no luck'],
  },
  '`queue.getJob(id)`, `job.getState()`, `job.data`': {
    async bullmq({ queue }) {
      const job = await queue.getJob((await queue.add('run', 7)).id)
      return [await job.getState(), job.data, await queue.getJob('none')]
    },
    async conclave({ queue }) {
      const task = queue.task((await queue.add('run', 7)).id)
      const unknown = queue.task('none')
      return [(await task.info()).state, await task.input(), await unknown.info().catch(({ code }) => code)]
    },
    sees: ['waiting', 7, undefined],
    seesInConclave: ['waiting', 7, 'TASK_NOT_FOUND'],
  },
  '`getJobs()`, `getJobCounts()`': {
    async bullmq({ queue }) {
      await addEach(queue, [1, 2, 3])
      await queue.add('run', 4, { delay: HOUR })
      const { waiting, delayed } = await queue.getJobCounts()
      return [waiting, delayed, (await queue.getJobs(['waiting'], 0, 1)).map(({ data }) => data)]
    },
    async conclave({ queue }) {
      await addEach(queue, [1, 2, 3])
      await queue.add('run', 4, { delayMs: HOUR })
      const { tasks } = await queue.list({ state: ['waiting'], order: 'newest', limit: 2 })
      const counts = await Promise.all(['waiting', 'delayed'].map(state => queue.count({ state })))
      return [...counts, tasks.map(({ input }) => input)]
    },
    sees: [3, 1, [3, 2]],
  },
  '`updateData`, `changeDelay`, `changePriority`': {
    async bullmq({ queue, newWorker }) {
      const job = await queue.add('run', 'old', { delay: HOUR })
      await job.updateData('new')
      await job.changePriority({ priority: 5 })
      await job.changeDelay(1)
      newWorker(gate().hold)
      await reach(job, 'active')
      const { data, priority } = await queue.getJob(job.id)
      return [data, priority, await job.updateData('late').then(() => true)]
    },
    async conclave({ queue }) {
      const task = await queue.add('run', 'old', { delayMs: HOUR })
      await task.change({ input: 'new', priority: 5, delayMs: 1 })
      await queue.work(gate().hold)
      await reach(task, 'active')
      const { input, priority } = await task.info()
      return [input, priority, await task.change({ input: 'late' })]
    },
    sees: ['new', 5, true],
    seesInConclave: ['new', 5, false],
  },
  '`job.promote()`, `promoteJobs()`': {
    async bullmq({ queue }) {
      const jobs = await addEach(queue, [1, 2], { delay: HOUR })
      await jobs[0].promote()
      const before = await statesOf(jobs)
      await queue.promoteJobs()
      return [...before, await stateOf(jobs[1])]
    },
    async conclave({ queue }) {
      const tasks = await addEach(queue, [1, 2], { delayMs: HOUR })
      await tasks[0].runNow()
      const before = await statesOf(tasks)
      await queue.runAllNow({})
      return [...before, await stateOf(tasks[1])]
    },
    sees: ['waiting', 'delayed', 'waiting'],
  },
  '`getFailed()`, `job.retry()`, `retryJobs()`': {
    async bullmq({ queue, newWorker }) {
      const runs = [0, 0]
      newWorker(async ({ data }) => ++runs[data] && fail())
      const jobs = await addEach(queue, [0, 1], { attempts: 2 })
      for (const job of jobs) await reach(job, 'failed')
      await jobs[0].retry()
      await reach(jobs[0], 'failed')
      await queue.retryJobs()
      for (const job of jobs) await reach(job, 'failed')
      return [runs, (await queue.getFailed()).length]
    },
    async conclave({ queue }) {
      const runs = [0, 0]
      await queue.work(input => ++runs[input] && fail())
      const tasks = await addEach(queue, [0, 1], { attempts: 2 })
      for (const task of tasks) await reach(task, 'failed')
      await tasks[0].retry()
      await reach(tasks[0], 'failed')
      await queue.retryDead()
      for (const task of tasks) await reach(task, 'failed')
      return [runs, (await queue.list({ state: 'dead' })).tasks.length]
    },
    sees: [[4, 3], 2],
    seesInConclave: [[6, 4], 2],
  },
  '`queue.pause()`, `resume()`': {
    async bullmq({ queue, newWorker }) {
      newWorker(async () => {})
      await queue.pause()
      const job = await queue.add('run', 1)
      const paused = await stateOf(job)
      await queue.resume()
      return [paused, await reach(job, 'completed')]
    },
    async conclave({ queue }) {
      await queue.work(async () => {})
      await queue.pause()
      const task = await queue.add('run', 1)
      const paused = await stateOf(task)
      await queue.resume()
      return [paused, await reach(task, 'completed')]
    },
    sees: ['waiting', 'completed'],
  },
  '`setGlobalConcurrency`': {
    async bullmq({ queue, newWorker }) {
      const { hold, reached } = gate()
      await queue.setGlobalConcurrency(2)
      const jobs = await addEach(queue, [1, 2, 3])
      newWorker(hold, { concurrency: 5 })
      await reached(2)
      return statesOf(jobs)
    },
    async conclave({ queue }) {
      const { hold, reached } = gate()
      await queue.configure({ concurrency: 2 })
      const tasks = await addEach(queue, [1, 2, 3])
      await queue.work(hold, { concurrency: 5 })
      await reached(2)
      return statesOf(tasks)
    },
    sees: ['active', 'active', 'waiting'],
  },
  '`limiter: { max, duration }`': {
    async bullmq({ queue, newWorker }) {
      const jobs = await addEach(queue, [1, 2, 3])
      newWorker(async () => {}, { limiter: { max: 2, duration: HOUR } })
      await reach(jobs[1], 'completed')
      return statesOf(jobs)
    },
    async conclave({ queue }) {
      await queue.configure({ rateLimit: { max: 2, durationMs: HOUR } })
      const tasks = await addEach(queue, [1, 2, 3])
      await queue.work(() => {})
      await reach(tasks[1], 'completed')
      return statesOf(tasks)
    },
    sees: ['completed', 'completed', 'waiting'],
  },
}
