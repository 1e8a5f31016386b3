import type { HubDialer } from '@conclave/client'
import { currentActor, orAborted } from '@conclave/core'
import { Exchange, ExchangeCut } from '../protocol/exchange.ts'
import type { Envelope, Procedures } from '../protocol/procedures.ts'
import { isRefusal } from './seat.ts'

/** Empty if the hub runs, but tells nothing: it is older than 0.10.0, or refuses the secret. @internal */
export type HubAnswer = Partial<ReturnType<Procedures['health']>>

/** Asks one hub what it knows about all hubs. Tries once, and opens no session. Rejects if the hub does not answer. @internal */
export async function askHubHealth(dialer: HubDialer, signal: AbortSignal): Promise<HubAnswer> {
  const exchange = new Exchange(dialer.open('health'))
  const envelope: Envelope = { cluster: '', by: currentActor(), args: [] }
  try {
    exchange.send('value', envelope).catch((error: unknown) => exchange.abort(error))
    const { kind, value } = await orAborted(exchange.receive(), signal)
    return kind === 'end' ? (value as HubAnswer) : {}
  } catch (error) {
    if (error instanceof ExchangeCut && isRefusal(error.cause)) return {}
    throw error
  } finally {
    exchange.abort()
  }
}
