// All audit lines of a cluster end up in the log of its leader. The leader applies the commands of queues itself, and logs them then.
// Other changes are writes of clients, which leave their lines in `AuditTrail` for the leader's `AuditDuty`.

import { NoNodeError, type Acl, type ZooKeeper } from '@conclave/client'
import { currentActor, logAudit, messageOf, silentLogger, type Logger } from '@conclave/core'
import { ignoring } from '../znodes/ignoring.ts'
import type { ClusterLayout } from '../znodes/layout.ts'
import { encodeRecord } from '../znodes/record-format.ts'

/** Without a leader that logs them, the oldest lines are dropped beyond this number. */
export const MAX_WAITING_LINES = 10_000
const SEQUENCE_DIGITS = 10

/** Hands audit lines to the leader, or to the next leader. */
export class AuditTrail {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #logger: Logger
  readonly #acl: readonly Acl[] | undefined

  /** `acl` is for a client whose default access list is not that of the cluster. */
  constructor(zk: ZooKeeper, layout: ClusterLayout, logger: Logger = silentLogger, acl?: readonly Acl[]) {
    this.#acl = acl
    this.#zk = zk
    this.#path = layout.audit
    this.#logger = logger
  }

  /** Call this after the change. It never rejects, because the change is made: the line then goes to this process's logger. */
  async record(action: string, subject: string, details: object = {}): Promise<void> {
    const at = new Date(this.#zk.platform.clock.wallMs()).toISOString()
    const entry = { by: currentActor(), action, subject, ...details, at }
    try {
      const path = await this.#append(encodeRecord({ entry }))
      const surplus = Number(path.slice(-SEQUENCE_DIGITS)) - MAX_WAITING_LINES
      if (surplus < 0) return
      // Usually a leader has deleted it long ago.
      await this.#zk.delete(`${this.#path}/${String(surplus).padStart(SEQUENCE_DIGITS, '0')}`).catch(() => {})
    } catch (error) {
      logAudit(this.#logger, entry)
      this.#logger.log('warn', "the leader's log may lack an audit line", { reason: messageOf(error) })
    }
  }

  async #append(data: Uint8Array): Promise<string> {
    const acl = this.#acl
    const create = async (): Promise<string> =>
      (await this.#zk.create(`${this.#path}/`, data, { mode: 'persistentSequential', acl })).path
    try {
      return await create()
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error
    }
    await this.#zk.create(this.#path, null, { acl }).catch(ignoring('NODE_EXISTS'))
    return create()
  }
}
