import { forShell } from '@conclave/core'
import type { QueueStats } from '../../queues/model/views.ts'
import type { JobFacts } from './facts.ts'
import {
  ADVISORY,
  groupOf,
  ofCluster,
  type Case,
  type ProblemGroup,
  type ProblemKind,
  type ProblemRule,
} from './problem.ts'
import { count, nameOrCount, sentence } from './words.ts'

/** A queue refuses a task that does not fit, so it rarely reaches its limit exactly. */
const ALMOST_FULL = 0.9
/** The alert `ConclaveBacklogNearLimit` has the same threshold. */
const BACKLOG_WARNING_FILL = 0.8

const ADD_A_WORKER = 'Start a worker that has the task, and the labels that it needs.'

export const deadlock: ProblemRule = ({ deadlocks = [] }) => {
  const describe = (cycle: (typeof deadlocks)[number]): string => {
    const [owners, locks] = [cycle.map(({ waiter }) => waiter), cycle.map(({ lock }) => lock)]
    return `${nameOrCount(owners, 'owner')} will wait forever for ${nameOrCount(locks, 'lock')}`
  }
  return groupOf(
    'deadlock',
    deadlocks,
    cycle => ({
      scope: 'cluster',
      name: null,
      ...ADVISORY,
      message: `there is a deadlock: ${describe(cycle)}`,
      advice: "Restart one of the owners, which 'conclave locks' names. Take locks in one order everywhere.",
    }),
    first => ({
      title:
        deadlocks.length === 1 ? 'There is a deadlock' : `There are ${count(deadlocks.length, 'deadlock')}`,
      detail: `${describe(first)}.`,
    }),
  )
}

const backlogFull: ProblemRule = ({ backlog }) => {
  if (backlog === undefined || backlog.fill < BACKLOG_WARNING_FILL) return undefined
  const { fill, limit, maxBytes, maxTasks } = backlog
  // Steps of 5 % keep the view of the dashboard from changing with each task.
  const share = `${5 * Math.floor(Math.min(fill, 1) * 20)} %`
  const maximum = limit === 'tasks' ? count(maxTasks, 'task') : `${Math.round(maxBytes / 2 ** 20)} MiB`
  const use =
    limit === 'memory'
      ? `the backlog and the other data have reached ${share} of the hub's memory limit`
      : `the backlog of all queues has reached ${share} of its limit of ${maximum}`
  const message = `${use}. At the limit, adds wait, and then fail`
  const advice =
    "Add workers, or remove tasks and dead letters. For more room, add a store with 'conclave store set', or give small hubs more memory."
  return ofCluster(
    'backlogFull',
    { ...ADVISORY, message, advice },
    { title: `The backlog is ${fill < 1 ? 'almost full' : 'full'}`, detail: sentence(message) },
  )
}

/** `messagesOf` returns no message for a queue without this problem. */
function ofQueues(
  kind: ProblemKind,
  messagesOf: (queue: QueueStats) => readonly string[],
  adviceOf: (name: string) => string,
  summarize: (names: string, queues: readonly QueueStats[]) => Pick<ProblemGroup, 'title' | 'detail'>,
): ProblemRule {
  return ({ queues }) => {
    const affected = (queues ?? []).filter(queue => messagesOf(queue).length > 0)
    const names = affected.map(({ name }) => name)
    return groupOf(
      kind,
      affected,
      queue =>
        messagesOf(queue).map((message): Case => ({
          scope: 'queue',
          name: queue.name,
          ...ADVISORY,
          message: `queue ${queue.name} ${message}`,
          advice: adviceOf(forShell(queue.name)),
        })),
      ({ name }) => ({ subject: name, ...summarize(nameOrCount(names, 'queue'), affected) }),
    )
  }
}

const queueFull = ofQueues(
  'queueFull',
  ({ bytes, settings }) => (bytes >= ALMOST_FULL * settings.maxBytes ? ['is full, or almost full'] : []),
  () => "Add workers, remove dead letters, or raise the queue's maxBytes.",
  (names, { length }) => ({
    title: `${names} ${length === 1 ? 'is' : 'are'} full, or almost full`,
    detail:
      'A full queue slows its producers, and then refuses tasks. Dead letters and remembered dedup keys count towards its size.',
  }),
)

const stallsOf = ({ tasks }: QueueStats): string[] => [...new Set(tasks.flatMap(each => each.stalled ?? []))]

const queueStalled = ofQueues(
  'queueStalled',
  queue => stallsOf(queue).map(reason => `waits: ${reason}`),
  () => ADD_A_WORKER,
  (names, [first]) => ({ title: `No node can run some tasks of ${names}`, detail: stallsOf(first!)[0]! }),
)

/** Lasts until somebody retries or discards them, or their time ends. */
const deadLetters = ofQueues(
  'deadLetters',
  ({ dead }) => (dead > 0 ? [`has ${count(dead, 'dead letter')}`] : []),
  name => `Read their errors with 'conclave queues dead ${name}'. Then retry or discard them.`,
  (names, queues) => {
    const letters = queues.reduce((sum, { dead }) => sum + dead, 0)
    return {
      title: `${count(letters, 'dead letter')} in ${names}`,
      detail: 'A dead letter is a task that has failed for good. It keeps its input, and can run again.',
      count: letters,
    }
  },
)

/** A job that waits for an absent worker needs no rule, because that worker is a problem already. */
const jobStalled: ProblemRule = ({ jobs = [] }) => {
  const stalled = jobs.filter(job => job.stalled !== undefined)
  return groupOf(
    'jobStalled',
    stalled,
    ({ id, stalled: reason }) => ({
      scope: 'job',
      name: id,
      ...ADVISORY,
      message: `job ${id} waits: ${reason}`,
      advice: ADD_A_WORKER,
    }),
    first => ({
      title: `No node can run ${stalled.length === 1 ? `a job of ${first.task}` : count(stalled.length, 'job')}`,
      detail: first.stalled!,
      subject: first.id,
    }),
  )
}

/** Lasts until somebody retries or removes the jobs, or their retention ends. One problem sums up all jobs. */
const tasksFailed: ProblemRule = ({ jobs = [] }) => {
  const failedOf = ({ failed = 0 }: JobFacts): number => failed
  const failing = jobs.filter(
    job => job.state === 'failed' || (failedOf(job) > 0 && job.state !== 'removing'),
  )
  const [newest] = failing
  if (newest === undefined) return undefined
  const tasks = failing.reduce((sum, job) => sum + failedOf(job), 0)
  const where = count(failing.length, 'job')
  const fate =
    newest.reason ?? `${failedOf(newest).toLocaleString('en')} of ${newest.taskCount.toLocaleString('en')}`
  const title = tasks === 0 ? `${where} failed` : `${count(tasks, 'task')} failed in ${where}`
  return ofCluster(
    'tasksFailed',
    { ...ADVISORY, message: title, advice: "Find them with 'conclave jobs'. Then retry or remove them." },
    {
      title,
      detail: `${newest.task}: ${fate}${failing.length === 1 ? '' : ' (the newest job)'}`,
      count: failing.length,
      subject: newest.id,
    },
  )
}

/** The most urgent first. */
export const WORK_RULES: readonly ProblemRule[] = [
  backlogFull,
  queueFull,
  queueStalled,
  jobStalled,
  deadLetters,
  tasksFailed,
]
