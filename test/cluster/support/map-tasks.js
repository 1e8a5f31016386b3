// Tasks that map and reduce. Each appends to the file `trace` what really runs.

import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- a thread cannot share a promise with its test, so it polls for a file
import { setTimeout } from 'node:timers/promises'
import { liveBytes } from './live-memory.js'

const note = (trace, line) => trace && appendFileSync(trace, `${line}\n`)

export const echo = input => input

/** Fails for the number `bad` until the file `gate` exists. */
export function square({ n, bad, gate, trace }) {
  note(trace, `square ${n}`)
  if (n === bad && !existsSync(gate)) throw Object.assign(new RangeError(`no ${n}`), { code: 'E_BAD' })
  return n * n
}

export async function gated({ n, gate, trace }, { signal }) {
  note(trace, `gated ${n}`)
  signal.addEventListener('abort', () => note(trace, 'aborted'))
  while (!existsSync(gate)) await setTimeout(5, undefined, { signal })
  return n * n
}

/** The first reading of the inputs ends at the input `stopAt`, in the way that `stop` names. */
function* numbers({ count, stop, stopAt, marker, log, ...rest }) {
  note(log, 'inputs')
  for (let n = 0; n < count; n++) {
    if (n === stopAt && !existsSync(marker)) {
      writeFileSync(marker, '')
      if (stop === 'throw') throw new Error('the source has failed')
      if (stop === 'kill') process.kill(process.pid, 'SIGKILL')
      process.exit(1)
    }
    yield { n, ...rest }
  }
}

export async function sum({ task = 'square', options, waits, ...input }, { map, step, waitFor }) {
  const job = await map('all squares', task, () => numbers(input), options)
  if (waits) await waitFor('go')
  return step('sum', async () => {
    let total = 0
    for await (const { value = 0 } of options?.allowFailures ? job.outcomes() : job.results()) total += value
    return { total, taskCount: job.taskCount, failedCount: job.failedCount }
  })
}

export async function richValues(_, { map }) {
  const inputs = [new Date(5), 2n ** 70n, 'a\tb\n😀', Buffer.alloc(400_000, 1)]
  const [job, empty] = await Promise.all([
    map('a/b', echo, inputs, { encoding: 'rich' }),
    map('a b', echo, []),
  ])
  const values = []
  for await (const { value } of job.results({ ordered: true })) values.push(value)
  return [...values.slice(0, 3), inputs[3].equals(values[3]), empty.taskCount]
}

export async function misuse({ inputs, options }, { map }) {
  await map('job', echo, inputs === 'undefined' ? [1, undefined] : inputs, options)
}

export const widen = n => ({ n, text: 'x'.repeat(100) })

/** Looks at its memory ten times while it gives the inputs, and ten times while it takes the results. */
export async function large(count, { map, step }) {
  const idleBytes = await liveBytes()
  let peakBytes = idleBytes
  const look = async () => (peakBytes = Math.max(peakBytes, await liveBytes()))
  const isDue = n => (n + 1) % (count / 10) === 0
  async function* inputs() {
    for (let n = 0; n < count; n++) {
      if (isDue(n)) await look()
      yield n
    }
  }
  const job = await map('widen', widen, inputs, { needs: ['mapper'] })
  return step('sum', async () => {
    let [total, chars] = [0, 0]
    for await (const { value } of job.results()) {
      ;[total, chars] = [total + value.n, chars + value.text.length]
      if (isDue(value.n)) await look()
    }
    return { total, chars, idleBytes, peakBytes }
  })
}
