import { createHash } from 'node:crypto'
import { appendFileSync, existsSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- a task polls for the file that lets it end
import { setTimeout as sleep } from 'node:timers/promises'

export const echo = input => input
export const repeat = count => 'x'.repeat(count)
export const lengthOf = text => text.length
export const digestOf = text => createHash('sha1').update(text).digest('hex')
export const ownId = (_, { taskId }) => taskId

/** Notes its start, and runs until `gate` exists. */
export async function gated({ trace, name, gate }, { signal }) {
  appendFileSync(trace, `${name}\n`)
  while (gate !== undefined && !existsSync(gate)) await sleep(5, undefined, { signal })
  return name
}

/** Returns the ids of itself and of a child, and its fencing token. */
export async function family(_, { taskId, fencingToken, spawn }) {
  return { ids: [taskId, await spawn('child', 'ownId', null)], token: String(fencingToken) }
}

export function fails() {
  throw new Error('on purpose')
}

/** Parks with a large step, the result of a child, and a job in its journal. */
export async function parks({ trace }, { step, spawn, map, waitFor }) {
  const large = await step('large', () => (appendFileSync(trace, 'step\n'), 'y'.repeat(300_000)))
  const child = await spawn('child', repeat, 300_001)
  const mapped = await map('map', echo, [1, 2, 3])
  const event = await waitFor('go')
  const values = []
  for await (const { value } of mapped.results({ ordered: true })) values.push(value)
  return [large.length, child.length, values, event]
}

export async function maps(input, { map }) {
  let sum = 0
  for await (const { value } of (await map('map', echo, [input, 1])).results()) sum += value
  return sum
}

/** Its attempt records a step between two gates. */
export async function outlives({ trace, gates }, context) {
  await gated({ trace, name: 'first gate', gate: gates[0] }, context)
  await context.step('early', () => 1)
  await context.step('late', () => gated({ trace, name: 'second gate', gate: gates[1] }, context))
  return context.waitFor('go')
}
