// @module-tag quick

// Compares each number in the column "limit" of docs/limits.md with the source that enforces it.

import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { readText } from './repository.ts'

/** A constant or a default, as `package/file NAME`, or a function for a limit that follows from several. */
type Source = string | (() => number)

const QUEUES = 'cluster/queues/model/limits'
const SETTINGS = 'cluster/queues/model/queue-settings'
const INBOX = 'cluster/queues/client/inbox-room'
const HISTORY = 'cluster/queues/ledger/tasks/history'
const JOURNAL = 'cluster/base/tasks/journal-entry'
const LOG = 'cluster/base/tasks/attempt-log'
const EVENTS = 'cluster/run/recent-logs'
const SERVER = 'server/server-options'
const STORE = 'registry/consul/store/key-writes'
const INLINE = 'cluster/storage/values/value-reference MAX_INLINE_BYTES'
const SEGMENT = 'cluster/base/znodes/segment MAX_VALUE_BYTES'

/** The sources of each row, in the order of its numbers. */
const ROWS: Readonly<Record<string, readonly Source[]>> = {
  'the silence of a session': ['client/options sessionTimeoutMs'],
  "the lease of a hub's worker": ['cluster/base/link/lease-messages DEFAULT_LEASE_MS'],
  "the grace of a hub's worker": ['hub/hub-options DEFAULT_WORKER_TIMEOUT_MS'],
  'ended leases of one task': ['cluster/base/tasks/retry-rules MAX_LAPSES'],
  'running tasks of a node that stops': ['cluster/node/worker/options DRAIN_TIMEOUT_MS'],
  'the absence of a task module': [
    'cluster/dispatch/module-precedence SHORT_CLAIM_MS',
    'cluster/dispatch/module-precedence CLAIM_MS',
  ],
  'an add to a full queue, without progress': ['cluster/queues/client/queue-connection DEFAULT_WAIT_MS'],
  'a call without its caller': [
    'cluster/calls/call-server run',
    'cluster/hub/service/resumable-requests closed',
  ],
  "a call's wait for the store": ['cluster/queues/leader/cold/store-time STORE_TIME_MS'],
  'a backoff': ['cluster/base/tasks/retry-rules DEFAULT_MAX_DELAY_MS'],

  'one queue': [`${SETTINGS} maxBytes`],
  'tasks, dead letters, remembered dedup keys and own ids of all queues': [
    `${QUEUES} tasks`,
    `${QUEUES} bytes`,
  ],
  'queues with tasks or settings': [`${QUEUES} MAX_QUEUES`],
  'combinations of queue, task name and labels': [`${QUEUES} MAX_KINDS`],
  'the inbox, while no leader answers': ['FRAMES', 'BYTES', 'KINDS'].map(
    name => `${INBOX} MAX_INBOX_${name}`,
  ),
  'unanswered adds and events of one connection': ['TASKS', 'BYTES'].map(
    name => `cluster/queues/client/open-adds MAX_OPEN_${name}`,
  ),
  'the name of a queue or a task': ['cluster/base/tasks/queue-options MAX_NAME_CHARS'],
  'a key, or an own id': [
    same('cluster/base/tasks/queue-options MAX_KEY_CHARS', 'cluster/base/tasks/own-id MAX_OWN_ID_CHARS'),
  ],
  'outcomes of all queues': [
    `${SETTINGS} retentionMs`,
    product(`${QUEUES} bytes`, `${QUEUES} OUTCOME_SHARE`),
  ],
  'the age of a dead letter': [`${SETTINGS} deadLetterMs`],
  '`max` of a rate limit': ['cluster/base/tasks/option-rules MAX_RATE'],
  'a page of `list`': ['cluster/queues/client/list-tasks MAX_LISTED'],

  'the journal of a flow': [`${JOURNAL} MAX_JOURNAL_ENTRIES`, `${JOURNAL} MAX_JOURNAL_BYTES`],
  'the name of a step or an event': [
    same('cluster/run/steps/step-calls MAX_NAME_CHARS', 'cluster/queues/client/queued-task MAX_EVENT_CHARS'),
  ],
  'unread events of a flow': [
    'cluster/queues/ledger/tasks/unread-events MAX_UNREAD_EVENTS',
    `${JOURNAL} MAX_JOURNAL_BYTES`,
  ],
  'a `waitFor`': ['cluster/run/steps/step-calls DEFAULT_EVENT_TIMEOUT_MS'],

  'all jobs together': ['cluster/jobs/budget DEFAULT_BUDGET_BYTES'],
  'the age of a finished job': ['cluster/jobs/job-options retentionMs'],
  'the input or the result of a call': [
    () => Math.floor(valueOf('cluster/base/tasks/task MAX_CALL_CHARS') / 1e6) * 1e6,
  ],
  'calls in flight on one node': ['cluster/calls/call-server MAX_CALLS'],
  'calls in flight from one connection': ['cluster/calls/caller MAX_CALLS'],
  'the input of a schedule': [SEGMENT, INLINE],
  partitions: ['cluster/partitions/node-partitions MAX_PARTITIONS'],
  'the keys in a count of usable slots': ['cluster/queues/admin/usable-slots MAX_COUNTED_KEYS'],
  'the target of `scale`': ['cluster/operations/fleet/fleet-control MAX_NODES'],

  'an input or a result on the servers': [INLINE, SEGMENT],
  "the servers' copies of large values, on a single host without a store": [
    'cluster/storage/values/server-copies MAX_SERVER_COPY_BYTES',
  ],
  'the error of an attempt': ['cluster/base/tasks/task-error MAX_ERROR_CHARS'],
  'events of `log` and `progress` on each node': [
    `${EVENTS} MAX_EVENTS_PER_TASK`,
    `${EVENTS} MAX_QUEUED_EVENTS`,
    `${EVENTS} MAX_EVENTS_PER_JOB`,
  ],
  'the code that a node keeps for new threads': ['cluster/run/code/code-record MAX_RECORD_BYTES'],

  'attempts, and actions': [`${HISTORY} MAX_NOTES_PER_TYPE`],
  'failed runs of steps': [`${HISTORY} MAX_NOTES_PER_TYPE`],
  'the log of an attempt': [sum(`${LOG} lines`), sum(`${LOG} bytes`), `${LOG} MAX_LINE_BYTES`],
  'an error, or the last progress': [
    same('cluster/queues/rules/tasks/attempt-notes MAX_ERROR_BYTES', `${LOG} MAX_PROGRESS_BYTES`),
  ],
  'the whole history': [`${HISTORY} MAX_HISTORY_BYTES`],
  'unread changes of `queue.events()`': [
    'cluster/queues/model/change-feed FEED_LENGTH',
    'cluster/queues/model/change-feed FEED_CHARS',
  ],

  'a request, and so a znode': [
    same('protocol/frame-decoder DEFAULT_MAX_FRAME_BYTES', `${SERVER} maxFrameBytes`),
  ],
  'a reply': ['client/options DEFAULT_MAX_REPLY_BYTES'],
  'connections from one address': [`${SERVER} APACHE_MAX_CLIENT_CNXNS`],
  'the session timeout': [`${SERVER} minSessionTimeoutMs`, `${SERVER} maxSessionTimeoutMs`],
  'unread events of a persistent watch': ['client/watches/persistent-watch DEFAULT_MAX_PENDING'],
  'the history of a configuration': [
    'recipes/config/config-history MAX_VERSIONS',
    'recipes/config/config-history MAX_BYTES',
  ],

  instances: ['registry/registry-options maxInstances', 'registry/registry-options maxBytes'],
  'one instance': [
    'discovery/durable/record-store MAX_RECORD_BYTES',
    'discovery/durable/durable-description MAX_CHECKS',
  ],
  'all ids of one service': ['discovery/durable/registry-room MAX_LIST_BYTES'],
  'blocking queries': ['registry/registry-options maxWaiting'],
  'the body of a request': ['registry/registry-options maxBodyBytes'],
  "keys of Consul's store": [`${STORE} maxKeys`, `${STORE} maxTotalBytes`],
  'a value, or a transaction': [
    same(`${STORE} maxValueBytes`, 'registry/consul/keys/transaction-route MAX_BODY_BYTES'),
    'registry/consul/keys/transaction-route MAX_OPERATIONS',
  ],
  "sessions of Consul's store": [`${STORE} maxSessions`],

  'requests from one address': ['gateway/http/rate-limit PER_SECOND', 'gateway/http/rate-limit BURST'],
  'a JSON body': ['gateway/http/request MAX_JSON_BYTES'],
  'a token': ['core/platform/access/token-file MIN_CHARS', 'core/platform/access/followed-files MAX_BYTES'],
  'audit lines that wait for a leader': ['cluster/base/audit/audit-trail MAX_WAITING_LINES'],
  'tasks in one request': ['gateway/contract/queued-tasks MAX_NEW_TASKS'],
  'one line, row or item of an input': ['core/text/limits maxLineBytes'],
  'a file that is read whole': ['core/text/limits maxBytes'],
  'arrays and objects inside each other': ['core/text/limits maxDepth'],
  'columns of a table': ['conclave/cli/input/table-rows MAX_COLUMNS'],
}

/** The command line reads `MB` as 2^20 bytes, too. */
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  MB: 2 ** 20,
  GiB: 2 ** 30,
  million: 1e6,
  s: 1_000,
  minutes: 60_000,
  hour: 3_600_000,
  days: 86_400_000,
}

/** A limit that begins with "none" goes on with advice, which no code enforces. */
const documented = [...readText('docs/limits.md').matchAll(/^\| (.+?) +\| (.+?) +\|/gm)]
  .map(([, what, limit]) => ({ what: what!.replaceAll(/\[(.+?)\]\(.+?\)/g, '$1'), limit: limit! }))
  .filter(({ what, limit }) => !/^(what|-+)$/.test(what) && !limit.startsWith('none'))

test('limits - each row of the page has its sources here', () => {
  expect(documented.map(({ what }) => what).sort()).toEqual(Object.keys(ROWS).sort())
})

test.for(documented)('limits - $what', ({ what, limit }) => {
  expect(numbersIn(limit)).toEqual(ROWS[what]?.map(valueOf))
})

function numbersIn(text: string): number[] {
  return [...text.matchAll(/\b(\d+(?:,\d{3})*|one(?= hour))(?: (\w+))?/g)].map(
    ([, count, unit = '']) => (count === 'one' ? 1 : Number(count!.replaceAll(',', ''))) * (UNITS[unit] ?? 1),
  )
}

function valueOf(source: Source): number {
  if (typeof source === 'function') return source()
  const values = valuesOf(source)
  expect(values, source).toHaveLength(1)
  return values[0]!
}

/** Evaluates each number that a file gives to this name. Most of these constants are private, so no import reaches them. */
function valuesOf(source: string): number[] {
  const [file, name] = source.split(' ')
  const text = readText(`packages/${file!.replace('/', '/src/')}.ts`)
  const number = String.raw`(?:\d[\da-fx_]*|[A-Z_]+)`
  const assignment = new RegExp(
    String.raw`\b${name}(?: =|:| \?\?) (?=\d)(${number}(?: [*/<]+ ${number})*)`,
    'g',
  )
  return [...text.matchAll(assignment)].map(([, expression]) => {
    const resolved = expression!.replaceAll(/\b[A-Z][A-Z_]*/g, other => String(valueOf(`${file} ${other}`)))
    return runInNewContext(resolved) as number
  })
}

function same(first: string, second: string): Source {
  return () => (valueOf(first) === valueOf(second) ? valueOf(first) : NaN)
}

function product(first: string, second: string): Source {
  return () => valueOf(first) * valueOf(second)
}

function sum(source: string): Source {
  return () => valuesOf(source).reduce((total, value) => total + value, 0)
}
