import { codeOf, nodeNetwork, orAborted, realClock, sleep } from '@conclave/core'
import { isHubMismatch } from './handshake.ts'

/** An address that has accepted a connection without a handshake starts this much later than the others. */
const HANDICAP_MS = 1_000
const NO_ROUTE = ['ENETUNREACH', 'EHOSTUNREACH', 'EADDRNOTAVAIL', 'EAFNOSUPPORT']

/** Connects and shakes hands. It calls `onConnect` in between, and leaves no socket behind if it rejects. */
export type Handshake<T> = (address: string, signal: AbortSignal, onConnect: () => void) => Promise<T>

/**
 * Connects to all addresses of a name side by side. Node.js tries them in turn, and gives up on a slow address after 250 ms.
 * Only the first connection gets a handshake, because each handshake costs a crowded hub time.
 */
export class AddressRace {
  /**
   * The addresses that have won a race since the last successful handshake. The latest is last.
   */
  #suspects: string[] = []

  /** Resolves the name anew. `onConnected` tells whether a handshake is in flight. Rejects with the most telling failure. */
  async run<T>(
    host: string,
    signal: AbortSignal,
    handshake: Handshake<T>,
    onConnected: (isConnected: boolean) => void,
  ): Promise<T> {
    const left = new Set(await orAborted(nodeNetwork.lookup(host), signal))
    const failures: unknown[] = []
    while (left.size > 0) {
      const runners = new Map([...left].map(address => [address, new AbortController()]))
      const suspects = this.#suspects.filter(address => left.has(address))
      const ranks = suspects.length === left.size ? suspects : [undefined, ...suspects]
      const running = [...runners].map(async ([address, { signal: lost }]) => {
        const own = AbortSignal.any([signal, lost])
        const win = (): void => {
          for (const [other, runner] of runners) if (other !== address) runner.abort()
          this.#suspects = [...this.#suspects.filter(other => other !== address), address]
          onConnected(true)
        }
        try {
          const rank = ranks.indexOf(address)
          if (rank > 0) await sleep(realClock, rank * HANDICAP_MS, own)
          return await handshake(address, own, win)
        } catch (error) {
          if (!lost.aborted && left.delete(address)) failures.push(error)
          throw error
        }
      })
      try {
        const result = await Promise.any(running)
        this.#suspects = []
        return result
      } catch {
        onConnected(false)
      }
    }
    throw (
      failures.find(isHubMismatch) ??
      failures.find(error => !NO_ROUTE.includes(codeOf(error) ?? '')) ??
      failures[0]
    )
  }
}
