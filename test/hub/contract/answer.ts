import { abortAfter, nodeClock, orAborted } from '@conclave/core'

/** Only a call that hangs takes this long. */
const HANG_MS = 90_000

/** What a caller can tell about an error, without its wording. */
export function describeError(error): string {
  const { name, code, outcome, retryable } = error
  const kind = error.constructor.name === name ? name : `${name} as ${error.constructor.name}`
  return [kind, code, outcome, retryable === true && 'retryable'].filter(Boolean).join(' ')
}

/** Resolves to the value, or to the description of the error. An iterator is read to its end. */
export async function answerOf(act: () => unknown): Promise<unknown> {
  const limit = abortAfter(nodeClock, HANG_MS)
  try {
    return await orAborted(valueOf(act), limit)
  } catch (error) {
    return limit.aborted ? 'hangs' : `throws ${describeError(error)}`
  }
}

async function valueOf(act: () => unknown): Promise<unknown> {
  const value = await act()
  if (typeof value?.[Symbol.asyncIterator] !== 'function') return value
  const items: unknown[] = []
  for await (const item of value as AsyncIterable<unknown>) items.push(item)
  return items
}

/** Like `answerOf`, for a call whose value differs between clusters. */
export async function fateOf(act: () => unknown): Promise<string> {
  const answer = await answerOf(act)
  return typeof answer === 'string' && /^(throws |hangs$)/.test(answer) ? answer : 'works'
}
