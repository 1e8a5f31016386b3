// Tasks with steps. Each appends to the file `trace` what really runs.

import { appendFileSync, existsSync, readFileSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- a thread cannot share a promise with its test, so it polls for a file
import { setTimeout } from 'node:timers/promises'

const DAY = 86_400_000

function note(trace, line) {
  appendFileSync(trace, `${line}\n`)
  return line
}

async function pass(gate, signal) {
  while (!existsSync(gate)) await setTimeout(5, undefined, { signal })
}

export const echo = input => input

export const resize = ({ trace, photo }) => note(trace, `small ${photo}`)

export async function publish({ trace, photos }, { step, spawn, sleep, waitFor }) {
  const id = await step('create', () => note(trace, 'create'))
  const images = await Promise.all(photos.map(photo => spawn(`resize ${photo}`, 'resize', { trace, photo })))
  const approver = await waitFor('approved', { timeoutMs: 3 * DAY })
  await sleep('embargo', 20)
  return step('announce', () => ({ id, images, approver, line: note(trace, 'announce') }))
}

/** Fails until the file `gate` exists. */
export function picky({ trace, gate }) {
  note(trace, 'picky')
  if (existsSync(gate)) return 'mended'
  const cause = Object.assign(new Error('connect failed'), { code: 'ECONNREFUSED' })
  throw Object.assign(new TypeError('the upload failed', { cause }), { code: 'E_UPLOAD', status: 503 })
}

export async function catchesChild(input, { spawn }) {
  try {
    return await spawn('child', picky, input, { attempts: 1 })
  } catch (error) {
    const { message, code, status, cause } = error
    return { isTypeError: error instanceof TypeError, message, code, status, cause: cause.code }
  }
}

/** A chain of `depth` parents. The last of them has a step that fails. */
export async function nested({ depth, ...input }, { step, spawn }) {
  await step('before', () => note(input.trace, `before ${depth}`))
  if (depth === 0) return step('picky', () => picky(input))
  return spawn('child', nested, { ...input, depth: depth - 1 }, { attempts: 2 })
}

export function waits({ depth = 0, options } = {}, { spawn, waitFor }) {
  return depth === 0 ? waitFor('go', options) : spawn('child', waits, { depth: depth - 1 })
}

export async function twoEvents(_input, { waitFor }) {
  return [await waitFor('first', { event: 'vote' }), await waitFor('second', { event: 'vote' })]
}

export async function races(_input, { waitFor }) {
  const winner = await Promise.race([waitFor('a'), waitFor('b')])
  await waitFor('end')
  return winner
}

export async function returnsMuch({ size }, { sleep }) {
  await Promise.race([sleep('winner', 0), sleep('loser', DAY)])
  return 'x'.repeat(size)
}

export const returnsVoids = (_input, { sleep, step }) =>
  Promise.all([sleep('a', 0), step('b', () => {}), step('c', () => 1)])

export const spawns = ({ task, input, options }, { spawn }) => spawn('child', task, input, options)

export function forgets({ trace }, { spawn }) {
  spawn('child', 'resize', { trace, photo: 'orphan' })
  return 'done'
}

export async function gatedStep({ trace, gate }, { step, signal }) {
  await step('first', () => note(trace, 'first'))
  await step('gated', () => pass(gate, signal, note(trace, 'gated')))
  return step('last', () => note(trace, 'last'))
}

export function stepOrEvent({ gate }, { step, waitFor }) {
  return Promise.race([step('gated', () => pass(gate)), waitFor('go')])
}

/** Ends its thread once, between two steps. */
export async function exitsOnce({ trace }, { step }) {
  await step('first', () => note(trace, 'first'))
  if (!readFileSync(trace, 'utf8').includes('exit')) process.exit(note(trace, 'exit').length)
  return step('last', () => note(trace, 'last'))
}

/** Waits beside a task that ends their thread. */
export async function bystander({ trace, gate }, { step }) {
  await step('first', () => note(trace, 'first'))
  note(trace, 'waits')
  await pass(gate)
}

export const exits = () => process.exit(1)

/** The file `plan` stands for the deployed code. */
export async function planned({ trace, plan }, context) {
  const values = []
  for (const [kind, name] of JSON.parse(readFileSync(plan, 'utf8')))
    values.push(await (kind === 'step' ? context.step(name, () => note(trace, name)) : context[kind](name)))
  return values
}

export const fansOut = ({ count, size = 0 }, { spawn }) =>
  Promise.all(Array.from({ length: count }, (_, at) => spawn(`child ${at}`, 'lengthOf', 'x'.repeat(size))))

export const lengthOf = text => text.length

export async function hoards({ count, size }, { step }) {
  await Promise.all(Array.from({ length: count }, (_, at) => step(`step ${at}`, () => 'x'.repeat(size))))
}

export async function strays({ gate }, { step, waitFor }) {
  await Promise.race([waitFor('go'), pass(gate)])
  return step('last', () => 'last')
}

export async function straysAfterRace({ trace, gate }, { step, sleep, waitFor }) {
  await Promise.race([waitFor('loser'), sleep('winner', 0)])
  await pass(gate)
  appendFileSync(trace, 'outside\n')
  return step('last', () => appendFileSync(trace, 'step\n'))
}

export const nests = (_input, { step, sleep }) =>
  step('outer', async () => {
    await setTimeout(1)
    await sleep('inner', 1)
  })

/** Its first run lasts until the timeout. */
export function timesOutOnce({ trace, gate }, { step }) {
  const run = async ({ attempt, signal }) => {
    if (attempt === 1) await pass(gate, signal).catch(() => note(trace, signal.reason.code))
    return attempt
  }
  return step('limited', run, { timeoutMs: 200, backoff: { delayMs: 20 } })
}
