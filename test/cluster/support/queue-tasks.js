import { appendFileSync, existsSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- a task polls for the file that lets it end
import { setTimeout as sleep } from 'node:timers/promises'

export const echo = input => input
export const context = (_, { jobId, index, queue, taskId, attempt }) => ({
  jobId,
  index,
  queue,
  taskId,
  attempt,
})

/** Notes its start and its end. It fails in its first `failures` attempts, and runs until `gate` exists. */
export async function traced({ trace, name, failures = 0, gate }, { attempt, signal, fencingToken }) {
  appendFileSync(trace, `start ${name}\n`)
  while (gate !== undefined && !existsSync(gate)) await sleep(5, undefined, { signal })
  appendFileSync(trace, `end ${name}\n`)
  if (attempt <= failures)
    throw Object.assign(new Error(`attempt ${attempt}`), { fence: String(fencingToken) })
  return name
}

export function needsFile(path) {
  if (!existsSync(path)) throw Object.assign(new Error('no file'), { code: 'MISSING' })
  return 'found'
}

/** Reports in every way, and throws after its end. */
export async function talks({ gate }, { log, progress, signal }) {
  progress({ done: 1 })
  log('logged')
  process.stdout.write('printed\n')
  while (!existsSync(gate)) await sleep(5, undefined, { signal })
  setImmediate(() => void Promise.reject(new Error('late')))
}

export const repeat = count => 'x'.repeat(count)

/** Each value is large. The run that returns gets all of them from the journal. */
export async function passesLarge(count, { step, spawn, waitFor }) {
  const made = await spawn('make', repeat, count)
  const echoed = await spawn('echo', echo, `${made}y`)
  const stepped = await step('step', () => new Map([[1n, `${echoed}z`]]), { encoding: 'rich' })
  const events = [await waitFor('first', { event: 'e' }), await waitFor('second', { event: 'e' })]
  await waitFor('go')
  return [made, echoed, stepped.get(1n), ...events].map(text => `${text.length} ${text.at(-1)}`)
}

/** Together, the values would not fit into a journal. */
export async function gathers({ count, size }, { step, spawn }) {
  const names = Array.from({ length: count }, (_, at) => String(at))
  const values = await Promise.all(names.map(name => spawn(`child ${name}`, repeat, size)))
  for (const name of names) values.push(await step(`step ${name}`, () => '"'.repeat(size)))
  return values.join('').length
}
