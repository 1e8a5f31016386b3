// Graphile Worker's producer and worker, with the batching of https://worker.graphile.org/docs/performance. Each slot
// has a connection.

import { setTimeout as delay } from 'node:timers/promises'
import { librariesOf } from '../../dist/queues/harness/install.js'
import { SLOTS } from '../../dist/queues/harness/system.js'
import { deliver, timed } from '../../dist/queues/tasks.js'

const require = librariesOf('queue-peers')
const { Logger, makeWorkerUtils, run } = require('graphile-worker')
const { Pool } = require('pg')

const BATCHING = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }

/**
 * Graphile Worker has no results: it deletes a job that succeeds. This trigger tells the producer in the same commit, so
 * waiting costs no further write. The producer learns only the id, which is also the result of `deliver`.
 */
const NOTIFY_PRODUCERS = `
  create or replace function notify_producers() returns trigger language plpgsql as $$ begin
    perform pg_notify(payload->>'replyTo', string_agg(payload->>'id', ','))
      from ended where payload->>'replyTo' is not null group by payload->>'replyTo';
    return null;
  end $$;
  create or replace trigger notify_producers after delete on graphile_worker._private_jobs
    referencing old table as ended for each statement execute function notify_producers()`

// The default logger prints a line for each job.
const logger = new Logger(() => (level, message) => {
  if (level === 'error') console.error(message)
})

/** Connections stay open during the turns of the other systems. */
function poolOf(address, max) {
  const { port } = JSON.parse(address)
  const place = { host: '127.0.0.1', port, user: 'bench', database: 'postgres' }
  const fail = error => {
    throw error
  }
  return new Pool({ ...place, max, idleTimeoutMillis: 0 })
    .on('error', fail)
    .on('connect', client => client.on('error', fail))
}

export async function work(address) {
  const pgPool = poolOf(address, SLOTS + 1)
  const worker = { concurrentJobs: SLOTS, ...(JSON.parse(address).batching && BATCHING) }
  await run({
    pgPool,
    logger,
    taskList: { deliver: event => void deliver(event), timed },
    preset: { worker },
  })
  await pgPool.query(NOTIFY_PRODUCERS)
}

export async function connect(address) {
  const pgPool = poolOf(address, 10)
  const utils = await makeWorkerUtils({ pgPool, logger })
  const replyTo = `producer_${process.pid}`
  const waiting = new Map()
  const listener = await pgPool.connect()
  listener.on('notification', ({ payload }) => {
    for (const id of payload.split(',').map(Number)) waiting.get(id)(id)
  })
  await listener.query(`listen ${replyTo}`)
  return {
    add: (task, input) => utils.addJob(task, input),
    async run(task, input) {
      const ended = new Promise(resolve => waiting.set(input.id, resolve))
      const [result] = await Promise.all([ended, utils.addJob(task, { ...input, replyTo })])
      waiting.delete(input.id)
      return result
    },
    addMany: tasks => utils.addJobs(tasks.map(({ task, input }) => ({ identifier: task, payload: input }))),
    async drained() {
      // The newest job ends last, so the index finds it without passing deleted rows.
      const newest = 'select max(id) as id from graphile_worker._private_jobs'
      while ((await pgPool.query(newest)).rows[0].id !== null) await delay(10)
    },
  }
}
