import { createHash, randomBytes, randomUUID } from 'node:crypto'
import { appendFileSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- a task that waits, as a user would write it
import { setTimeout as delay } from 'node:timers/promises'

export const repeat = ({ text, times }) => delay(20, text.repeat(times))

export const token = (_, { fencingToken }) => String(fencingToken)

const write = (journal, entry) => appendFileSync(journal, `${JSON.stringify(entry)}\n`)

/** A task of a queue. Some first attempts fail, so the order of its key must also hold across retries. */
export async function deliver({ journal, serial }, { taskId, attempt }) {
  write(journal, { type: 'began', serial, taskId })
  await delay(10)
  if (serial % 7 === 0 && attempt === 1) throw new Error('the first attempt fails')
  write(journal, { type: 'ended', serial })
  return serial
}

/** Each run of the step has another value, so a step that is recorded twice shows. */
export async function publish({ journal, serial, extra, ...cluster }, context) {
  const { taskId, step, spawn, sleep, waitFor } = context
  const see = (name, value) => write(journal, { type: 'saw', serial, name, value })
  write(journal, { type: 'began', serial, taskId })
  see('the step', await step('create', () => delay(10, randomUUID())))
  const options = { attempts: 1_000 }
  const parts = await Promise.all(
    ['a', 'b'].map(name => spawn(name, 'part', { journal, serial, name }, options)),
  )
  see('the children', parts.join())
  if (extra !== undefined) see(`the ${extra}`, await EXTRAS[extra](context, cluster))
  await sleep('embargo', 200)
  return waitFor('approved')
}

/** Needs more room after each sleep. */
export async function hoard(bytes, { step, sleep }) {
  for (const round of [1, 2]) {
    await step(`record ${round}`, () => randomBytes(bytes / 2).toString('hex'))
    await sleep(`sleep ${round}`, 400)
  }
}

export function digest({ file, text }) {
  appendFileSync(file, `${createHash('sha256').update(text).digest('hex')}\n`)
}

export function part({ journal, serial, name }, { taskId }) {
  write(journal, { type: 'saw', serial, name: `the id of the child ${name}`, value: taskId })
  return delay(10, randomUUID())
}

export const identify = (n, { jobId }) => delay(10, `${n} ${jobId} ${randomUUID()}`)

const INPUTS = [0, 1, 2, 3, 4]
const OPTIONS = { attempts: 1_000 }

/** Returns all values. A wrong set of results fails the flow for good. */
async function gather(job) {
  const values = []
  for await (const { value } of job.results({ ordered: true })) values.push(value)
  if (values.map(value => parseInt(value)).join() === INPUTS.join()) return values.join()
  throw Object.assign(new Error(`wrong results: ${values.join()}`), { name: 'UnrecoverableError' })
}

/** The attempts of a thread share one connection. */
let connecting
function clusterOf({ library, connect }) {
  connecting ??= import(library).then(({ connectCluster }) => connectCluster({ connect }))
  return connecting.catch(error => ((connecting = undefined), Promise.reject(error)))
}

/** What some flows do in addition. Each returns a value that all runs of the flow must agree on. */
const EXTRAS = {
  /** A job that is created twice has other values at the second reading. */
  async map({ map, step, sleep }) {
    const job = await map('map', identify, INPUTS, OPTIONS)
    const first = await step('read', () => gather(job))
    await sleep('between the readings', 50)
    const second = await step('read again', () => gather(job))
    return first === second ? first : randomUUID()
  },
  /** The step keeps its slot while it waits, so the leader must lend it. */
  loan: ({ step, taskId }, cluster) =>
    step('await a job', async () => {
      const options = { ...OPTIONS, jobId: `awaited-by-${taskId}` }
      return gather(await (await clusterOf(cluster)).submit('identify', INPUTS, options))
    }),
  async 'large value'({ spawn }) {
    const value = await spawn(
      'large',
      repeat,
      { text: randomUUID(), times: 10_000 },
      { ...OPTIONS, queue: 'large' },
    )
    return `${value.length} ${value.slice(0, 36)}`
  },
}
