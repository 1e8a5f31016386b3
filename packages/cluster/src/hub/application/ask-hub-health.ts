import type { HubDialer } from '@conclave/client'
import { codeOf, currentActor, oldReleaseError, orAborted, refusalOfRelease } from '@conclave/core'
import { Exchange, ExchangeCut } from '../protocol/exchange.ts'
import type { Envelope, Procedures } from '../protocol/procedures.ts'
import { isRefusal } from './seat.ts'

/** Empty if the hub runs, but tells nothing: it refuses the request. @internal */
export type HubAnswer = Partial<ReturnType<Procedures['health']>>

/** Asks one hub what it knows about all hubs. Tries once, and opens no session. Rejects if the hub does not answer. @internal */
export function askHubHealth(dialer: HubDialer, signal: AbortSignal): Promise<HubAnswer> {
  return requestHealth(dialer, signal).catch((error: unknown) => {
    if (error instanceof ExchangeCut && isRefusal(error.cause)) return {}
    throw error
  })
}

/** Throws `OLD_RELEASE` if the hub is too old. A hub that names no release is 0.10.0 if it knows the request `health`. */
export async function refuseOldHub(dialer: HubDialer, signal: AbortSignal): Promise<void> {
  const refusal = refusalOfRelease('the hub', dialer.hubRelease)
  if (refusal !== undefined) throw refusal
  if (dialer.hubRelease !== undefined) return
  await requestHealth(dialer, signal).catch((error: unknown) => {
    if (!(error instanceof ExchangeCut)) throw error
    // A narrow scope or a broken tunnel says nothing about the release.
    if (codeOf(error.cause) === 'HUB_VERSION') throw oldReleaseError('the hub', '0.9.0 or older')
  })
}

async function requestHealth(dialer: HubDialer, signal: AbortSignal): Promise<HubAnswer> {
  const exchange = new Exchange(dialer.open('health'))
  const envelope: Envelope = { cluster: '', by: currentActor(), args: [] }
  try {
    exchange.send('value', envelope).catch((error: unknown) => exchange.abort(error))
    const { kind, value } = await orAborted(exchange.receive(), signal)
    return kind === 'end' ? (value as HubAnswer) : {}
  } finally {
    exchange.abort()
  }
}
