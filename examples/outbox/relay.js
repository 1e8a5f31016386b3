// Moves the committed rows of the outbox into the queue. It may be killed at any moment, and several may run.
import { setTimeout } from 'node:timers/promises'
import { connectCluster } from 'conclave'
import { openDatabase } from './outbox.js'

const BATCH = 100
const POLL_MS = 200
/** A killed relay leaves rows whose tasks it has added. Some relay must run again within this time. */
const DEDUP_MS = 3_600_000

const cluster = await connectCluster({
  connect: process.env.CONCLAVE_CONNECT ?? 'embedded:./data',
})
const orders = cluster.queue('orders')
const database = await openDatabase()

for (;;) {
  await database.query('BEGIN')
  const { rows } = await database.query(
    'SELECT * FROM outbox ORDER BY position LIMIT $1 FOR UPDATE SKIP LOCKED',
    [BATCH],
  )
  if (rows.length > 0) {
    await orders.addMany(
      rows.map(({ id, task, input }) => ({ task, input, dedupKey: id, dedupMs: DEDUP_MS })),
    )
    await database.query('DELETE FROM outbox WHERE position = ANY($1)', [rows.map(row => row.position)])
  }
  await database.query('COMMIT')
  if (rows.length < BATCH) await setTimeout(POLL_MS)
}
