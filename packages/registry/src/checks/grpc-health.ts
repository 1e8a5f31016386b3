// One call of `grpc.health.v1.Health/Check`. Its request and its response have one field each, so it needs no library.

import { connect, type IncomingHttpHeaders } from 'node:http2'
import type { Socket } from 'node:net'
import { deferred, orAborted } from '@conclave/core'

const STATUSES = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']
const ERRORS: ReadonlyMap<number, string> = new Map([
  [5, 'the health service does not know this name'],
  [12, 'the server has no health service'],
])

/** A flag for compression, and the length of the message. */
const PREFIX_BYTES = 5
const MAX_RESPONSE_BYTES = 1_024
/** The tags of field 1 in Protocol Buffers, as a string and as a number. */
const SERVICE_TAG = 0x0a
const STATUS_TAG = 0x08

/** Rejects unless the service is `SERVING`. No error contains text of the server. */
export async function assertServing(
  socket: Socket,
  { origin, service }: { readonly origin: string; readonly service: string },
  signal: AbortSignal,
): Promise<void> {
  const ended = deferred()
  const session = connect(origin, { createConnection: () => socket, settings: { enablePush: false } })
  session.on('error', ended.reject)
  let response = Buffer.alloc(0)
  let code = NaN
  // A call that fails at once has its status in the headers.
  const onHeaders = (headers: IncomingHttpHeaders): void => void (code = Number(headers['grpc-status']))
  try {
    const call = session.request({
      ':method': 'POST',
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
      'user-agent': 'Conclave health check',
    })
    call
      .on('response', onHeaders)
      .on('trailers', onHeaders)
      .on('error', ended.reject)
      .on('close', ended.resolve)
    call.on('data', (chunk: Buffer) => {
      response = Buffer.concat([response, chunk])
      if (response.length > MAX_RESPONSE_BYTES) ended.reject(new Error('the answer is too large'))
    })
    call.end(requestFor(service))
    await orAborted(ended.promise, signal)
  } finally {
    session.destroy()
  }
  if (Number.isNaN(code)) throw new Error('the server has not answered with gRPC')
  if (code !== 0) throw new Error(ERRORS.get(code) ?? `the call has failed with status ${code}`)
  const status = STATUSES[response[PREFIX_BYTES] === STATUS_TAG ? (response[PREFIX_BYTES + 1] ?? 0) : 0]
  if (status !== 'SERVING') throw new Error(status ?? 'UNKNOWN')
}

function requestFor(service: string): Buffer {
  const name = Buffer.from(service)
  // Two groups of seven bits are enough for the longest name.
  const length = name.length < 0x80 ? [name.length] : [0x80 | (name.length & 0x7f), name.length >> 7]
  const request = Buffer.concat([Buffer.alloc(PREFIX_BYTES), Uint8Array.of(SERVICE_TAG, ...length), name])
  request.writeUInt32BE(request.length - PREFIX_BYTES, 1)
  return request
}
