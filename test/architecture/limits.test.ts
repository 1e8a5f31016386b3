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
const PORT = 'supervisor/proxy/proxy-server'
const STORE = 'registry/consul/store/key-writes'
const TOPICS = 'recipes/topics/topic-rules'
const PUBLISHER = 'recipes/topics/publisher'
const INLINE = 'cluster/storage/values/value-reference MAX_INLINE_BYTES'
const SEGMENT = 'cluster/base/znodes/segment MAX_VALUE_BYTES'

/** The sources of each row, in the order of its numbers. */
const ROWS: Readonly<Record<string, readonly Source[]>> = {
  'session timeout': ['client/options sessionTimeoutMs'],
  'short lease, on three hubs': [
    'protocol/short-leases SHORT_LEASE_MS',
    'hub/short-leases/lease-folder MAX_SHORT_LEASES',
  ],
  'worker lease, with a hub': ['cluster/base/link/lease-messages DEFAULT_LEASE_MS'],
  'grace period, with a hub': ['hub/hub-options DEFAULT_WORKER_TIMEOUT_MS'],
  'lease expiries per task': ['cluster/base/tasks/retry-rules MAX_LAPSES'],
  "drain timeout during a node's shutdown": ['cluster/node/worker/options DRAIN_TIMEOUT_MS'],
  'wait for a missing task module': [
    'cluster/dispatch/module-precedence SHORT_CLAIM_MS',
    'cluster/dispatch/module-precedence CLAIM_MS',
  ],
  "wait to add to a full queue that isn't draining": [
    'cluster/queues/client/queue-connection DEFAULT_WAIT_MS',
  ],
  'time that a call runs after its caller disconnects': [
    'cluster/calls/call-server run',
    'cluster/hub/service/resumable-requests closed',
  ],
  'wait for the store, per API call': ['cluster/queues/leader/cold/store-time STORE_TIME_MS'],
  'retry backoff': ['cluster/base/tasks/retry-rules DEFAULT_MAX_DELAY_MS'],

  'queue size': [`${SETTINGS} maxBytes`],
  'tasks, dead letters, retained dedup keys and custom IDs across all queues': [
    `${QUEUES} tasks`,
    `${QUEUES} bytes`,
  ],
  'queues with tasks or settings': [`${QUEUES} MAX_QUEUES`],
  'combinations of queue, task name and labels': [`${QUEUES} MAX_KINDS`],
  'inbox size while there is no leader': ['FRAMES', 'BYTES', 'KINDS'].map(
    name => `${INBOX} MAX_INBOX_${name}`,
  ),
  'adds and events in flight per connection': ['TASKS', 'BYTES'].map(
    name => `cluster/queues/client/open-adds MAX_OPEN_${name}`,
  ),
  'queue or task name length': ['cluster/base/tasks/queue-options MAX_NAME_CHARS'],
  'key or custom ID length': [
    same('cluster/base/tasks/queue-options MAX_KEY_CHARS', 'cluster/base/tasks/own-id MAX_OWN_ID_CHARS'),
  ],
  'outcome retention across all queues': [
    `${SETTINGS} retentionMs`,
    product(`${QUEUES} bytes`, `${QUEUES} OUTCOME_SHARE`),
  ],
  'dead letter retention': [`${SETTINGS} deadLetterMs`],
  '`max` of a rate limit': ['cluster/base/tasks/option-rules MAX_RATE'],
  '`list` page size': ['cluster/queues/client/list-tasks MAX_LISTED'],

  'journal size per workflow': [`${JOURNAL} MAX_JOURNAL_ENTRIES`, `${JOURNAL} MAX_JOURNAL_BYTES`],
  'step or event name length': [
    same('cluster/run/steps/step-calls MAX_NAME_CHARS', 'cluster/queues/client/queued-task MAX_EVENT_CHARS'),
  ],
  'unread events per workflow': [
    'cluster/queues/ledger/tasks/unread-events MAX_UNREAD_EVENTS',
    `${JOURNAL} MAX_JOURNAL_BYTES`,
  ],
  '`waitFor` timeout': ['cluster/run/steps/step-calls DEFAULT_EVENT_TIMEOUT_MS'],

  'total size of all jobs': ['cluster/jobs/budget DEFAULT_BUDGET_BYTES'],
  'finished job retention': ['cluster/jobs/job-options retentionMs'],
  'call input or result size': [
    () => Math.floor(valueOf('cluster/base/tasks/task MAX_CALL_CHARS') / 1e6) * 1e6,
  ],
  'calls in flight on one node': ['cluster/calls/call-server MAX_CALLS'],
  'calls in flight from one connection': ['cluster/calls/caller MAX_CALLS'],
  'schedule input size': [SEGMENT, INLINE],
  partitions: ['cluster/partitions/node-partitions MAX_PARTITIONS'],
  'keys examined to count usable slots': ['cluster/queues/admin/usable-slots MAX_COUNTED_KEYS'],
  '`scale` target': ['cluster/fleet/control/fleet-control MAX_NODES'],

  'time for a replica to become ready': ['supervisor/machines/readiness DEFAULT_START_TIMEOUT_MS'],
  'time for a replica to shut down': [
    () => Math.max(...valuesOf('supervisor/machines/replica-machine graceMs')),
  ],
  'time that a replica may stay frozen': ['supervisor/machines/freeze-watch DEFAULT_MAX_SILENCE_MS'],
  'time that an agent or a hub may stay frozen': ['core/platform/freeze-watcher MAX_SILENCE_MS'],
  "an agent's wait for a server at its start": ['cluster/fleet/agent/offline-start OFFLINE_DELAY_MS'],
  'time to evaluate an ecosystem file': ['cli/ecosystem/load-file EVALUATION_TIMEOUT_MS'],
  'output that `logs` keeps per replica; of its last crash': ['PLACE', 'CRASH'].map(
    name => `host/daemon/logs/output-memory MAX_${name}_BYTES`,
  ),
  'log of a detached agent, and of each of its programs': ['host/daemon/logs/agent-log MAX_LOG_BYTES'],
  'output that waits for a log file': ['host/daemon/logs/log-writer MAX_WAITING_BYTES'],
  'disk space that the logs of apps leave free': ['host/daemon/logs/log-writer RESERVE_BYTES'],
  'queues that an agent judges separately': ['supervisor/machines/traffic-meter MAX_QUEUES'],
  'pending requests per replica': [`${PORT} maxPendingRequests`],
  'connections to a stable port': [`${PORT} maxConnections`],
  'idle time of a connection to a stable port': [`${PORT} idleTimeoutMs`],
  "time to send a request's headers to a stable port": [`${PORT} headersTimeout`],
  'pipelined requests that wait on one connection': [`${PORT} MAX_PIPELINED_REQUESTS`],
  'time to upload a request to a stable port': [`${PORT} requestTimeout`],
  "size of a request's headers": [`${PORT} maxHeaderSize`],
  "size of a response's headers": ['supervisor/proxy/response-parser MAX_HEAD_BYTES'],

  'time for a call between replicas': ['discovery/service/connected-service FETCH_TIMEOUT_MS'],
  'shards per service': ['discovery/shards/shard-key MAX_SHARDS'],
  'time to load a shard': ['SLOW', 'HUNG'].map(name => `discovery/shards/shard-slot ${name}_LOAD_MS`),

  'input or result size on the servers': [INLINE, SEGMENT],
  "the servers' copies of large values, on a single host without a store": [
    'cluster/storage/values/server-copies MAX_SERVER_COPY_BYTES',
  ],
  'error size per attempt': ['cluster/base/tasks/task-error MAX_ERROR_CHARS'],
  '`log` and `progress` events kept per node': [
    `${EVENTS} MAX_EVENTS_PER_TASK`,
    `${EVENTS} MAX_QUEUED_EVENTS`,
    `${EVENTS} MAX_EVENTS_PER_JOB`,
  ],
  'code that a node caches for new threads': ['cluster/run/code/code-record MAX_RECORD_BYTES'],

  'recorded attempts and actions': [`${HISTORY} MAX_NOTES_PER_TYPE`],
  'recorded step failures': [`${HISTORY} MAX_NOTES_PER_TYPE`],
  'log size per attempt': [sum(`${LOG} lines`), sum(`${LOG} bytes`), `${LOG} MAX_LINE_BYTES`],
  'size of an error or the last progress value': [
    same('cluster/queues/rules/tasks/attempt-notes MAX_ERROR_BYTES', `${LOG} MAX_PROGRESS_BYTES`),
  ],
  'total history size': [`${HISTORY} MAX_HISTORY_BYTES`],
  'unread changes in `queue.events()`': [
    'cluster/queues/model/change-feed FEED_LENGTH',
    'cluster/queues/model/change-feed FEED_CHARS',
  ],

  'request size, and therefore znode size': [
    same('protocol/frame-decoder DEFAULT_MAX_FRAME_BYTES', `${SERVER} maxFrameBytes`),
  ],
  'reply size': ['client/options DEFAULT_MAX_REPLY_BYTES'],
  'connections from one address': [`${SERVER} APACHE_MAX_CLIENT_CNXNS`],
  'allowed session timeouts': [`${SERVER} minSessionTimeoutMs`, `${SERVER} maxSessionTimeoutMs`],
  'unread events per persistent watch': ['client/watches/persistent-watch DEFAULT_MAX_PENDING'],
  'the history of a configuration': [
    'recipes/config/config-history MAX_VERSIONS',
    'recipes/config/config-history MAX_BYTES',
  ],

  instances: ['registry/registry-options maxInstances', 'registry/registry-options maxBytes'],
  'instance size': [
    'discovery/durable/record-store MAX_RECORD_BYTES',
    'discovery/durable/durable-description MAX_CHECKS',
  ],
  "total size of a service's instance IDs": ['discovery/durable/registry-room MAX_LIST_BYTES'],
  'blocking queries': ['registry/registry-options maxWaiting'],
  'request body size': ['registry/registry-options maxBodyBytes'],
  'Consul KV keys': [`${STORE} maxKeys`, `${STORE} maxTotalBytes`],
  'Consul KV value or transaction size': [
    same(`${STORE} maxValueBytes`, 'registry/consul/keys/transaction-route MAX_BODY_BYTES'),
    'registry/consul/keys/transaction-route MAX_OPERATIONS',
  ],
  'Consul sessions': [`${STORE} maxSessions`],

  'requests from one address': ['gateway/http/rate-limit PER_SECOND', 'gateway/http/rate-limit BURST'],
  'JSON body size': ['gateway/http/request MAX_JSON_BYTES'],
  'message size, as JSON': ['recipes/topics/topic-format MAX_MESSAGE_BYTES'],
  topics: [`${TOPICS} MAX_TOPICS`],
  'pending messages per client and topic': [
    `${PUBLISHER} MAX_PENDING_BYTES`,
    () => valueOf(`${PUBLISHER} MAX_PENDING_BYTES`) / valueOf(`${PUBLISHER} MIN_PENDING_COST`),
  ],
  'writes per topic': [`${TOPICS} BATCHES_PER_SECOND`, `${TOPICS} BYTES_PER_SECOND`],
  'retention per topic': [`${TOPICS} MAX_TOPIC_BYTES`, `${TOPICS} MIN_BATCH_COST`],
  'retention of all topics': [
    `${TOPICS} MAX_TOTAL_BYTES`,
    () => valueOf(`${TOPICS} TRIM_BATCHES`) * valueOf(`${TOPICS} MAX_UNTRIMMED_BATCH_BYTES`),
  ],
  'subscribers that read without delay': [`${TOPICS} UNTHROTTLED_SUBSCRIBERS`],
  'a token': ['core/platform/access/token-file MIN_CHARS', 'core/platform/access/followed-files MAX_BYTES'],
  'audit lines that wait for a leader': ['cluster/base/audit/audit-trail MAX_WAITING_LINES'],
  'tasks in one request': ['gateway/contract/queued-tasks MAX_NEW_TASKS'],
  'size of one input line, row or item': ['core/text/limits maxLineBytes'],
  'size of a file that cannot be streamed': ['core/text/limits maxBytes'],
  'nesting depth of arrays and objects': ['core/text/limits maxDepth'],
  'columns per table': ['cli/input/table-rows MAX_COLUMNS'],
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
  return [...text.matchAll(/\b(\d+(?:,\d{3})*(?:\.\d+)?|one(?= hour))(?: (\w+))?/g)].map(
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
