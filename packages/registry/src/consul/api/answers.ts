import type { Answer } from '../../http/http-protocol.ts'

export const JSON_TYPE = { 'Content-Type': 'application/json' } as const

export const EMPTY: Answer = { status: 200 }

export function json(value: unknown, status = 200): Answer {
  return { status, headers: JSON_TYPE, body: Buffer.from(JSON.stringify(value)) }
}

/** Adds the headers of a blocking query. */
export function indexed(answer: Answer, index: number): Answer {
  const headers = {
    'X-Consul-Index': String(index),
    'X-Consul-KnownLeader': 'true',
    'X-Consul-LastContact': '0',
  }
  return { ...answer, headers: { ...answer.headers, ...headers } }
}

/** Adds the header of a query that blocks on a hash instead of an index. */
export function hashed(answer: Answer, hash: string): Answer {
  return { ...answer, headers: { ...answer.headers, 'X-Consul-ContentHash': hash } }
}

/** Says that the answer is the last known state, as a Consul server without a leader does. */
export function stale(answer: Answer, ageMs: number): Answer {
  const headers = { 'X-Consul-KnownLeader': 'false', 'X-Consul-LastContact': String(Math.ceil(ageMs)) }
  return { ...answer, headers: { ...answer.headers, ...headers } }
}
