// The leader trusts its links. It writes their messages into its log as they are, and ends its term if one of them makes it throw.
// So a hub checks the form of each message of an application. The leader itself answers or ignores messages of an unknown type.

import type { WorkerMessage } from '../../base/link/messages.ts'
import { isWorkerPayload } from '../../base/members/worker-payload.ts'
import { SETTING_RULES } from '../../queues/client/connected-queue.ts'
import {
  isCommand,
  type Frame,
  type FrameItem,
  type ProducerMessage,
  type Request,
} from '../../queues/model/messages.ts'
import { encodeFilter } from '../../queues/model/task-filter.ts'
import { OWN_ID, parseAddress } from '../../base/tasks/own-id.ts'
import { checkQueueName, QUEUED_TASK_RULES } from '../../base/tasks/queue-options.ts'
import { MAX_TIME_MS } from '../../base/tasks/start-time.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { decodeReference, isReference } from '../../storage/values/value-reference.ts'
import {
  among,
  amount,
  byField,
  count,
  either,
  fieldsOf,
  flag,
  jsonOf,
  listOf,
  number,
  optional,
  passing,
  record,
  text,
  tuple,
  type Shape,
} from './shapes.ts'

const anything: Shape = () => true
const texts = listOf(text)
const queue = passing(checkQueueName)
const time: Shape = ms => number(ms) && Math.abs(ms as number) <= MAX_TIME_MS
/** Children and shelves have negative ids. */
const id: Shape = Number.isSafeInteger
/**
 * A start time may be `null`. A client accepts `[]` as empty options, and `at` is then the array's method,
 * which arrives as `null`.
 */
const startTime = either(time, among(null))
/** A client accepts a number, `''` or `[]` as an empty set of changes. */
const noFields: Shape = value => value !== undefined && value !== null && Object.keys(value).length === 0
const address: Shape = value => parseAddress(value as string) !== undefined

const REFERENCE = record({ hash: text, bytes: count, places: listOf(record({})) }, { owner: text })
/** Checks a value only loosely. An invalid input or result fails only the task or the call that reads it. */
const isValue: Shape = line =>
  typeof line === 'string' && !line.includes('\n') && (!isReference(line) || isValidReference(line))
const isValidReference = passing((line: string) => REFERENCE(decodeReference(line)))
/** Checks a value of a journal strictly, because each attempt decodes those values outside of the task. */
const isJournalValue: Shape = line =>
  isValue(line) && passing((json: string) => void (isReference(json) || decodeValue(json)))(line)
const ERROR = jsonOf(record({ name: text, message: text }, { fields: record({}) }))

const {
  attempts,
  priority,
  timeoutMs,
  backoff: _backoff,
  needs,
  at: _at,
  expiresAt: _expiresAt,
  encoding: _encoding,
  ...placing
} = fieldsOf(QUEUED_TASK_RULES) as Record<keyof typeof QUEUED_TASK_RULES, Shape>
// All fields are optional. A client drops the fields that are only getters, and the leader tolerates that.
const backoff = record({}, { delayMs: amount, maxDelayMs: amount, jitter: flag })
const KIND = record(
  { queue, task: text, attempts },
  { priority, timeoutMs, backoff, needs, isMixed: among() },
)
const PLACING = record(
  {},
  {
    ...placing,
    atMs: startTime,
    expiresAtMs: time,
    callTimeoutMs: time,
    ownId: OWN_ID.isValid,
    trace: text,
    inputOwner: text,
  },
)
const SETTINGS = Object.entries(fieldsOf(SETTING_RULES)).map(
  ([name, shape]) => [name, either(among(null), shape)] as const,
)

const COMMAND = byField('type', {
  configure: record({
    queue,
    changes: either(record({}, Object.fromEntries(SETTINGS)), noFields),
  }),
  send: record({ id: either(id, address), event: text }),
  cancel: record({ id }),
})
const ITEM = either(count, tuple(count, PLACING), COMMAND)
/** `itemCheckFor` checks its kinds and items. */
const FRAME = record(
  { producer: count, number: count, firstId: count, kinds: Array.isArray, items: Array.isArray },
  { whyFull: text },
)

const FILTER: Shape = filter =>
  record({}, { queues: texts, since: number, until: number })(filter) &&
  passing(encodeFilter)({ ...(filter as object), since: undefined, until: undefined })
const SELECTION = {
  action: among('cancel', 'retry', 'discard', 'runNow', 'remove'),
  queue: text,
  filter: FILTER,
}
const AUDIT = { total: count, by: text, auditAs: text }
const DEAD_LETTERS = record({ queue: text, id })

/**
 * Only the requests that change something have a shape. The leader itself refuses a malformed request that
 * only reads.
 */
const REQUESTS: Partial<Record<Request['type'], Shape>> = {
  cancel: record({ id }),
  remove: record({ id }),
  retry: DEAD_LETTERS,
  discard: DEAD_LETTERS,
  change: record(
    {
      verb: among('change', 'runNow', 'retry'),
      id,
      token: text,
      changes: record({}, { delayMs: placing.delayMs, atMs: startTime, priority, input: isValue }),
    },
    { fromStep: text },
  ),
  apply: record(
    { ...SELECTION, targets: listOf(tuple(id, number, optional(either(among('child'), number)))) },
    { ...AUDIT, cancelledChildren: listOf(id), spread: record({ firstMs: time, stepMs: time }) },
  ),
  selectShelves: record(SELECTION),
  discardShelves: record({ queue: text, targets: listOf(tuple(id, id, count)) }, AUDIT),
  endHolds: record({ queue: text }, { key: text }),
  removeQueue: record({ queue: text, from: number }),
  removeOutcomes: record({
    queue: text,
    filter: FILTER,
    from: record({}, { after: number, afterMs: number }),
  }),
  unusedOwners: record({ owners: texts }),
}

export const isRequest: Shape = byField('type', REQUESTS, anything)

export const isProducerMessage: Shape = byField('type', {
  frame: record({ frame: FRAME }),
  watch: record({ ids: listOf(id) }),
  unwatch: record({ ids: listOf(id) }),
  request: record({ number, request: record({ type: text }) }),
} satisfies Record<ProducerMessage['type'], Shape>)

/** Returns the check for the items of a frame with these kinds. No item passes beside a malformed kind that none of them names. */
export function itemCheckFor({
  kinds,
  items,
}: Frame): (item: FrameItem, line: string | undefined) => boolean {
  const kindOf = (item: FrameItem): unknown => (Array.isArray(item) ? item[0] : item)
  const areValid = kinds.map(kind => KIND(kind))
  const hasStray = areValid.some((isValid, at) => !isValid && !items.some(item => kindOf(item) === at))
  return (item, line) => {
    if (hasStray || !ITEM(item)) return false
    if (isCommand(item)) return item.type !== 'send' || isJournalValue(line)
    return areValid[kindOf(item) as number] === true && isValue(line)
  }
}

const STEP = { name: text, after: count }
const STEP_REQUEST = byField('kind', {
  step: record(
    { ...STEP, status: among('succeeded', 'failed'), value: isJournalValue, runMs: count },
    { attempts: count, retry: record({}, { backoff }) },
  ),
  child: record({ ...STEP, child: KIND, input: isValue }, { placing: PLACING }),
  sleep: record({ ...STEP, forMs: time }),
  event: record({ ...STEP, event: text, timeoutMs: time }, { losers: texts }),
  job: either(record({ ...STEP, task: text, jobId: text }), record({ ...STEP, task: text, error: ERROR })),
})
const STEPS = jsonOf(
  record(
    { seen: count, requests: listOf(STEP_REQUEST) },
    {
      backoffs: texts,
      renamed: listOf(tuple(text, text)),
      restart: record({ input: isValue, delayMs: time, read: texts }),
    },
  ),
)
const PROGRESS = tuple(number)
const LOG = record({ lines: listOf(tuple(text, number, text)) }, { dropped: count, progress: PROGRESS })
const RESULT_LINES = {
  succeeded: isValue,
  failed: ERROR,
  unrecoverable: ERROR,
  parked: STEPS,
  returned: either(among('null'), ERROR),
}
const RESULT = tuple(number, count, among(...Object.keys(RESULT_LINES)), amount, optional(LOG))

const SESSION = record({ sessionId: text, sessionPassword: text })
const HOST_PROCESS = record({ pidScope: text, pid: count }, { start: text })
const HELD = listOf(record({ jobId: text, items: listOf(tuple(number, count)) }, { submittedAtMs: number }))
const SLOTS = { incarnation: text, slots: count, tasks: texts, labels: texts, held: HELD }
const CODE = { withheldTasks: texts, codeVersion: text }
const POOL = record({ ...SLOTS, name: text, queue: text }, { ...CODE, helpsWith: texts })
const SERVED = listOf(record({ queue: text, slots: count, state: text }, { handlers: texts }))
const OF_ATTEMPTS = record({ jobId: text, items: listOf(number) })
const WAIT_TARGET = record({}, { jobId: text, task: number, queue: text })

const WORKER_BODY = byField(
  'type',
  {
    welcome: record(SLOTS, {
      ...CODE,
      hostProcess: HOST_PROCESS,
      credentials: SESSION,
      queues: texts,
      pools: listOf(POOL),
      sentAt: tuple(number, number),
    }),
    clock: record({ sentAt: tuple(number, number) }),
    results: record({ jobId: text, items: listOf(RESULT) }, { submittedAtMs: number }),
    begun: record({ items: listOf(tuple(text, number, number)) }),
    steps: OF_ATTEMPTS,
    progress: OF_ATTEMPTS,
    waits: record({ waits: listOf(tuple(text, number, listOf(WAIT_TARGET))) }),
    poolOpened: record({ introduction: POOL }),
    poolResized: record({ slots: count, isPaused: flag }),
    events: record({ ownerId: text, events: listOf(record({ type: text }, { text })) }),
    session: record({}, { credentials: SESSION }),
    renew: record({ term: text, sentAt: tuple(number, number) }),
    report: record({
      report: record(
        {
          nodeId: text,
          host: text,
          role: text,
          slots: count,
          labels: texts,
          recentTasks: listOf(record({})),
          jobs: listOf(record({})),
          sickWorkers: texts,
        },
        { queues: SERVED, modules: texts, fileHashes: texts },
      ),
    }),
    ready: record({ tasks: texts }),
    answer: record({}, { chars: count }),
  },
  anything,
)

/** Covers the links of tasks, leases and calls. */
export function isWorkerMessage(message: WorkerMessage, lines: readonly string[]): boolean {
  if (!WORKER_BODY(message) || !optional(text)(message.pool)) return false
  if (message.type === 'results') return message.items.every(([, , end], at) => RESULT_LINES[end](lines[at]))
  if (message.type === 'steps') return lines.every(STEPS)
  return message.type !== 'progress' || lines.every(jsonOf(PROGRESS))
}

const PRESENCE = record(
  { sessionTimeoutMs: count, incarnation: text },
  { hostProcess: HOST_PROCESS, pools: texts },
)
const PAYLOAD = record({}, { queues: SERVED, presence: PRESENCE, codeVersion: text, healthProblem: text })

export function isRegistration(payload: unknown): boolean {
  return isWorkerPayload(payload) && PAYLOAD(payload)
}

export const isExtension: Shape = record({ workerId: text, incarnation: text, sentAt: tuple(number, number) })
