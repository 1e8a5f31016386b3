import { randomBytes } from 'node:crypto'

const noise = bytes => randomBytes(bytes).toString('base64').slice(0, bytes)

export const ignore = () => null
export const echo = input => input
export const produce = bytes => noise(bytes)

export async function hoard(bytes, { step, waitFor }) {
  await step('record', () => noise(bytes))
  return waitFor('go')
}

export async function nap({ bytes, ms }, { step, sleep }) {
  await step('record', () => noise(bytes))
  await sleep('nap', ms)
}

/** Returns how many of its waits have timed out. */
export async function waitInVain({ count }, { waitFor }) {
  const waits = Array.from({ length: count }, (_, index) =>
    waitFor(String(index), { event: `${'待'.repeat(509)}${index}`, timeoutMs: 500 }),
  )
  const ends = await Promise.allSettled(waits)
  return ends.filter(({ reason }) => reason?.name === 'EventTimeoutError').length
}

export async function count(steps, { step }) {
  await Promise.all(Array.from({ length: steps }, (_, at) => step(`${at}`, () => at)))
  return steps
}

/** Each name has about 1,500 bytes, and no reference can replace it. */
export async function name(names, { step }) {
  for (const each of names) await step(each.repeat(5), () => null)
  return names.length
}
