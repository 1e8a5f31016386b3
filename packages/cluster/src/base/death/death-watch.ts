import type { SessionCredentials } from '@conclave/client'
import { MachineRunner, type Logger, type Network, type Platform } from '@conclave/core'
import { probe } from '../link/probe.ts'
import { DeathMachine, type DeathEffect, type DeathEvent, type Verdict } from './death-machine.ts'
import { credentialsOf, type MemberProcess, type Testimony } from '../members/member-process.ts'

export interface DeathWatchOptions {
  readonly platform: Platform
  /** Connects only to nodes of the same cluster. */
  readonly network: Network
  readonly logger: Logger
  /** Asks the witnesses on the host of a process. Never rejects. */
  readonly askWitnesses: (process: MemberProcess) => Promise<Testimony>
  /** Closes the session of a dead process. Never rejects. */
  readonly endSession: (session: SessionCredentials, signal: AbortSignal) => Promise<unknown>
}

/**
 * Notices within milliseconds that another node's process has died, and ends its session. Without that, the servers would wait
 * for the session timeout. A session carries leases that nothing fences, so only a proven death ends it.
 */
export class DeathWatch {
  readonly #options: DeathWatchOptions
  readonly #closing = new AbortController()

  constructor(options: DeathWatchOptions) {
    this.#options = options
  }

  /**
   * Call this when there is no link to a process any more. If the process is dead, its session ends soon after this resolves.
   */
  examine(process: MemberProcess): Promise<Verdict> {
    const { signal } = this.#closing
    if (signal.aborted) return Promise.resolve('unknown')
    const { platform, network, logger, askWitnesses, endSession } = this.#options
    const { nodeId, endpoint, session } = process
    return new Promise(resolve => {
      const conclude = (verdict: Verdict): void => {
        runner.close()
        signal.removeEventListener('abort', onClose)
        resolve(verdict)
      }
      const onClose = (): void => conclude('unknown')
      const runner = new MachineRunner<DeathEvent, DeathEffect>(new DeathMachine(process), platform.clock, {
        run: effect => {
          if (effect.type === 'probe') {
            void probe({ network, clock: platform.clock }, endpoint).then(answer =>
              runner.step({ type: 'answered', answer }),
            )
            return
          }
          if (effect.type === 'ask') {
            void askWitnesses(process).then(testimony => runner.step({ type: 'testified', testimony }))
            return
          }
          const { verdict, reason } = effect
          logger.log('info', `a node without a link is ${verdict}`, { peer: nodeId, reason })
          if (verdict === 'dead' && session !== undefined) void endSession(credentialsOf(session), signal)
          conclude(verdict)
        },
        wakeEvent: () => ({ type: 'woke' }),
      })
      signal.addEventListener('abort', onClose)
      runner.step({ type: 'unlinked' })
    })
  }

  /** For a process without a port, which nobody can probe. If it is dead, its session ends soon after this resolves. */
  async examineByWitnesses(process: MemberProcess): Promise<Verdict> {
    const { askWitnesses, endSession } = this.#options
    if ((await askWitnesses(process)) !== 'gone') return 'unknown'
    if (process.session !== undefined) void endSession(credentialsOf(process.session), this.#closing.signal)
    return 'dead'
  }

  close(): void {
    this.#closing.abort()
  }
}
