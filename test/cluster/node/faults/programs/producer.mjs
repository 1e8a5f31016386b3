// Adds tasks with order keys, and flows, until SIGTERM. It writes to the journal what each call returns. Its argument is JSON.

import { appendFileSync } from 'node:fs'

const { library, connect, journal } = JSON.parse(process.argv[2])
const { connectCluster, isTransient, nodeClock, sleep } = await import(library)

const KEYS = 8
const FLOW_EVERY = 10
/** See `EXTRAS` in tasks.mjs. */
const EXTRAS = ['map', 'loan', undefined, 'map', 'loan', 'large value']
/** So that the backlog of a long fault drains soon. */
const MAX_OPEN = 150
const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER']

const write = entry => appendFileSync(journal, `${JSON.stringify(entry)}\n`)
const mayPass = error => isTransient(error) || isTransient(error.cause) || MAY_PASS.includes(error.code)

/** The servers can be away for longer than a call waits. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!mayPass(error)) throw error
    }
    await sleep(nodeClock, 100)
  }
}

const cluster = await untilServed(() => connectCluster({ connect }))
const tasks = cluster.queue('tasks', { defaults: { attempts: 1_000 } })
const flows = cluster.queue('flows', { defaults: { attempts: 1_000 } })
// Only its parent then keeps a large result. Otherwise each replaced host would hand over the values of the whole run.
await untilServed(() => cluster.queue('large').configure({ retentionMs: 1_000 }))

async function produce(serial) {
  const isFlow = serial % FLOW_EVERY === 0
  const key = isFlow ? undefined : `key ${serial % KEYS}`
  const extra = isFlow && { extra: EXTRAS[(serial / FLOW_EVERY) % EXTRAS.length], library, connect }
  const input = { journal, serial, ...extra }
  let task
  try {
    task = await (isFlow ? flows.add('publish', input) : tasks.add('deliver', input, { orderKey: key }))
  } catch (error) {
    if (!mayPass(error)) throw error
    return write({ type: 'add', serial, key, outcome: error.outcome })
  }
  write({ type: 'add', serial, key, outcome: 'added' })
  try {
    // An earlier try may have arrived, and may have ended the flow.
    const ignoreEnded = error => (error.code === 'TASK_NOT_FOUND' ? undefined : Promise.reject(error))
    if (isFlow) await untilServed(() => task.send('approved', serial).catch(ignoreEnded))
    write({ type: 'outcome', serial, value: await untilServed(() => task.result()) })
  } catch (error) {
    write({ type: 'outcome', serial, value: error.message })
  }
}

let isOver = false
process.once('SIGTERM', () => (isOver = true))
const open = new Set()
for (let serial = 1; !isOver; await sleep(nodeClock, 50)) {
  if (open.size >= MAX_OPEN) continue
  const producing = produce(serial++).then(() => open.delete(producing))
  open.add(producing)
}
await Promise.all(open)
await untilServed(() => tasks.drained())
const { added, succeeded } = await untilServed(() => tasks.stats())
write({ type: 'totals', added, succeeded })
await cluster.close()
