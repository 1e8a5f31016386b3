import type { Answer } from '../http/http-protocol.ts'
import type { HttpRequest } from '../http/request.ts'
import { AGENT_NAME } from './api/agent-name.ts'
import { indexed, json } from './api/answers.ts'
import { readOptionsOf } from './api/parameters.ts'

/** Has the form of an address, but names no machine. */
const LEADER = `${AGENT_NAME}:8300`
/** The real index would reveal the changes. Clients refuse 0, or ask again at once. */
const INDEX = 1

const EMPTY_LISTS: readonly (readonly [path: RegExp, value: unknown])[] = [
  [/^\/v1\/(catalog\/services|agent\/(services|checks))$/, {}],
  [/^\/v1\/(catalog\/(nodes$|service\/.)|health\/(service|checks|state|node)\/.)/, []],
  [/^\/v1\/catalog\/node\/./, null],
]

/**
 * Answers a client without a token as Consul does: a list leaves out what is protected, which is everything. Spring Cloud
 * sends some reads without its token, and reports itself as unhealthy after a refusal. This code has no access to the
 * catalogue, so it cannot reveal anything. Resolves to `undefined` for a request that must be refused.
 */
export async function answerAnonymously(
  request: HttpRequest,
  hasQuorum: boolean,
): Promise<Answer | undefined> {
  const { method, path } = request
  if (method !== 'GET') return undefined
  if (path === '/v1/status/leader') return json(hasQuorum ? LEADER : '')
  if (path === '/v1/status/peers') return json([LEADER])
  const list = EMPTY_LISTS.find(([pattern]) => pattern.test(path))
  if (list === undefined) return undefined
  const { index, waitMs } = readOptionsOf(request.query)
  if (index >= INDEX) await request.hold(waitMs, () => () => {})
  return indexed(json(list[1]), INDEX)
}
