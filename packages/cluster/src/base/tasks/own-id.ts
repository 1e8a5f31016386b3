import type { Rule } from './option-rules.ts'

const MAX_OWN_ID_CHARS = 512

/** Each own id must fit into a URL and a command line. */
export const OWN_ID: Rule = {
  isValid: value =>
    typeof value === 'string' && value.length <= MAX_OWN_ID_CHARS && /^[^\p{Cc}\p{Cs}]+$/u.test(value),
  mustBe: `a string of 1 to ${MAX_OWN_ID_CHARS} characters, without control characters`,
}

/** Names a task in the whole cluster by its queue and its own id, as in `orders/order-17`. */
export type TaskAddress = string & { readonly kind: 'taskAddress' }

export function addressOf(queue: string, ownId: string): TaskAddress {
  return `${queue}/${ownId}` as TaskAddress
}

/** The name of a queue contains no slash, so the first slash ends it. */
export function splitAddress(address: TaskAddress): [queue: string, ownId: string] {
  const at = address.indexOf('/')
  return [address.slice(0, at), address.slice(at + 1)]
}

/** `Queue.task` may have got a whole address. Returns that address, which counts if no task has it as its own id. */
export function innerAddressOf(address: TaskAddress): TaskAddress | undefined {
  const [queue, ownId] = splitAddress(address)
  return ownId.startsWith(`${queue}/`) ? parseAddress(ownId) : undefined
}

/** Returns `undefined` if no task can have this address. */
export function parseAddress(text: string): TaskAddress | undefined {
  const address = text as TaskAddress
  return typeof text === 'string' && text.indexOf('/') > 0 && OWN_ID.isValid(splitAddress(address)[1])
    ? address
    : undefined
}
