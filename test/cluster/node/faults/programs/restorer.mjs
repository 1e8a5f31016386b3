// Backs up the cluster of the trial, and restores a small cluster of its own while that cluster's nodes and producer live. It prints
// one line for each broken guarantee. Its argument is JSON.

import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'

const { library, connect, folder } = JSON.parse(process.argv[2])
const { checkBackup, connectCluster, isTransient, joinCluster, nodeClock, sleep } = await import(library)

const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER']
/** Results of 360 KB stay on the disks of the nodes. */
const TIMES = [1, 1, 1, 10_000]
const file = `${folder}/backup`

/** The servers can be away for longer than a call waits. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (
        !isTransient(error) &&
        !isTransient(error.cause) &&
        !error.retryable &&
        !MAY_PASS.includes(error.code)
      )
        throw error
    }
    await sleep(nodeClock, 100)
  }
}

function check(isRight, problem) {
  if (isRight) return
  process.stderr.write(`${problem}\n`)
  process.exitCode = 1
}

mkdirSync(folder, { recursive: true })
const working = await untilServed(() => connectCluster({ connect }))
await untilServed(() => working.backup(file, { allowMissingValues: true }))
check((await checkBackup(file)).hasQueues, 'the backup of the working cluster has no queues')
await working.close()

const options = { connect, cluster: 'restored' }
const node = {
  ...options,
  tasks: new URL('./tasks.mjs', import.meta.url),
  slots: 2,
  valuesFolder: folder,
  drainTimeoutMs: 0,
}
const nodes = [await untilServed(() => joinCluster(node)), await untilServed(() => joinCluster(node))]
const cluster = await untilServed(() => connectCluster(options))
const queue = cluster.queue('q', { defaults: { attempts: 1_000 } })
const ids = new Set()

async function addSome() {
  const added = []
  for (const times of TIMES) {
    const text = randomUUID()
    const task = await untilServed(() => queue.add('repeat', { text, times }))
    check(!ids.has(task.id), `the id ${task.id} names two tasks`)
    ids.add(task.id)
    added.push({ task, value: text.repeat(times) })
  }
  return added
}

async function checkResults(when, added) {
  for (const { task, value } of added)
    check(
      (await task.result().catch(String)) === value,
      `task ${task.id} from ${when} has a wrong result, or none`,
    )
}

const tokenOf = async () => BigInt(await (await untilServed(() => queue.add('token'))).result())

const saved = await addSome()
await untilServed(() => cluster.backup(file))
const lost = await addSome()
const tokenBefore = await tokenOf()
await untilServed(() => cluster.restore(file, { force: true, valuesFolder: folder }))
await checkResults('after the restore', await addSome())
await checkResults('before the backup', saved)
for (const { task } of lost) {
  const code = await task.result().catch(error => error.code)
  check(code === 'TASK_NOT_FOUND', `task ${task.id} from after the backup is still there`)
}
check((await tokenOf()) > tokenBefore, 'the fencing token has not risen with the restore')
await Promise.all([cluster, ...nodes].map(each => each.close()))
