import type { Socket } from 'node:net'
import { TLSSocket, type SecureContext } from 'node:tls'
import { Tunnel, type TunnelStream } from '@conclave/client'
import type { HubVisitor } from '@conclave/cluster'
import { formatEndpoint, onNextTurn, type Clock, type Logger, type Timer } from '@conclave/core'
import type { AccessRecord } from '../access/access-record.ts'
import { contextOf } from '../access/hub-key.ts'
import type { HubSecret } from '../access/secrets.ts'
import type { Health } from '../health/health-machine.ts'
import { admit } from './admission.ts'
import type { ClientProgress } from './hub-port.ts'

const TICK_MS = 500
/**
 * A tunnel ends after this many silent ticks. The hub counts ticks and not time, because it may stall itself.
 */
const MAX_SILENT_TICKS = 40
/** What all slow applications together may cost. */
export const MAX_QUEUED_BYTES = 128 * 1024 * 1024

/** Its code makes the requests of the application wait longer, because it may only be blocked. */
const SILENT = Object.assign(new Error('it has gone silent'), { code: 'ETIMEDOUT' })

interface Admitted extends HubVisitor {
  readonly grant: HubSecret
  readonly remote: string
  silentTicks: number
}

export interface TunnelsOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly hasPeers: boolean
  /** A hub in the state `away` keeps no tunnels. */
  readonly health: () => Pick<Health, 'state' | 'whyFull'>
  readonly onStream: (service: string, stream: TunnelStream, visitor: HubVisitor) => void
}

/** The tunnels of all applications. It ends those that are revoked, silent or too slow. */
export class Tunnels {
  readonly #options: TunnelsOptions
  readonly #admitted = new Map<Tunnel, Admitted>()
  #access:
    | {
        readonly context: SecureContext
        readonly secrets: readonly HubSecret[]
        readonly revoked: readonly string[]
      }
    | undefined
  #timer: Timer | undefined

  constructor(options: TunnelsOptions) {
    this.#options = options
    this.#tick()
  }

  /** Nobody is admitted before the first call. */
  setAccess({ key, secrets, revoked, withdrawn = [] }: AccessRecord): void {
    this.#access = { context: contextOf(key), secrets, revoked: [...revoked, ...withdrawn] }
    const valid = new Set(secrets.map(secret => JSON.stringify(secret)))
    for (const [tunnel, { grant }] of this.#admitted)
      // Operators who revoke their own secret still get the reply.
      if (!valid.has(JSON.stringify(grant)))
        onNextTurn(() => tunnel.destroy(new Error('its secret is revoked')))
  }

  accept(socket: Socket, progress: ClientProgress): void {
    const { logger, hasPeers, health, onStream } = this.#options
    // A client tries the other addresses of a name first only if the handshake fails.
    if (this.#access === undefined || health().state === 'away') return void socket.destroy()
    const whyFull = (): string | undefined => health().whyFull
    const remote = formatEndpoint({ host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 })
    const tunnel: Tunnel = new Tunnel(
      new TLSSocket(socket, { isServer: true, secureContext: this.#access.context }),
      {
        onGreeting: hello => {
          // A refusal would be final for an application that starts.
          if (this.#access === undefined) return tunnel.end()
          const { answer, secret } = admit(hello, this.#access.secrets, this.#access.revoked)
          tunnel.greet(secret === undefined ? answer : { ...answer, hasPeers })
          if (secret === undefined) {
            logger.log('warn', 'a client is refused', { remote, reason: answer.refusal.message })
            return tunnel.end()
          }
          this.#admitted.set(tunnel, { grant: secret, whyFull, remote, silentTicks: 0 })
          progress.onAdmitted()
        },
        onStream: (service, stream) => {
          progress.onRequest()
          onStream(service, stream, this.#admitted.get(tunnel)!)
        },
        onClose: ({ message: reason }) => {
          const name = this.#admitted.get(tunnel)?.grant.name
          if (this.#admitted.delete(tunnel))
            logger.log('debug', 'an application has gone', { name, remote, reason })
        },
      },
    )
  }

  close(): void {
    this.#access = undefined
    this.#timer?.cancel()
    for (const tunnel of this.#admitted.keys()) tunnel.destroy(new Error('the hub stops'))
  }

  #tick(): void {
    const { clock, logger, health } = this.#options
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick())
    let total = 0
    for (const [tunnel, admitted] of this.#admitted) {
      admitted.silentTicks = tunnel.takeTraffic() === 'heard' ? 0 : admitted.silentTicks + 1
      if (admitted.silentTicks >= MAX_SILENT_TICKS) tunnel.destroy(SILENT)
      else if (health().state === 'away') tunnel.destroy(new Error('the hub sends its applications away'))
      else total += tunnel.queuedBytes
    }
    if (total <= MAX_QUEUED_BYTES) return
    for (const [tunnel, { grant, remote }] of [...this.#admitted].sort(
      ([a], [b]) => b.queuedBytes - a.queuedBytes,
    )) {
      const bytes = tunnel.queuedBytes
      logger.log('warn', 'an application reads too slowly, so its connection ends', {
        name: grant.name,
        remote,
        bytes,
      })
      tunnel.destroy(new Error('it reads too slowly'))
      if ((total -= bytes) <= MAX_QUEUED_BYTES) return
    }
  }
}
