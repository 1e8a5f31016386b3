import { NoNodeError, type Watcher } from '@conclave/client'
import {
  deferred,
  isRecord,
  logAudit,
  messageOf,
  NewerFormatError,
  orAborted,
  type AuditEntry,
} from '@conclave/core'
import { followConfigChanges } from '@conclave/recipes'
import type { Duty, Term } from '../znodes/duty.ts'
import { decodeRecord } from '../znodes/record-format.ts'
import { untilAnswered } from '../znodes/until-answered.ts'

/** Logs the lines of `AuditTrail`, and the changes of configurations. A failure here never ends the term. */
export class AuditDuty implements Duty {
  readonly #term: Pick<Term, 'zk' | 'layout' | 'logger'>
  readonly #closing = new AbortController()
  #changed = deferred<void>()
  readonly #onChange: Watcher = () => this.#changed.resolve()

  constructor(term: Pick<Term, 'zk' | 'layout' | 'logger'>) {
    this.#term = term
  }

  start(): void {
    const { zk, logger } = this.#term
    const { signal } = this.#closing
    const warn = (what: string) => (error: unknown) => {
      if (signal.aborted || zk.state === 'closed') return
      logger.log('warn', `this leader logs no audit lines for ${what}`, { reason: messageOf(error) })
    }
    untilAnswered(zk, () => this.#followTrail(signal), signal).catch(warn('jobs, schedules and nodes'))
    untilAnswered(zk, () => this.#followConfigs(signal), signal).catch(warn('configurations'))
  }

  close(): void {
    this.#closing.abort()
    this.#term.zk.forgetWatcher(this.#term.layout.audit, this.#onChange)
  }

  async #followTrail(signal: AbortSignal): Promise<void> {
    const { zk, layout } = this.#term
    const watching = { watch: this.#onChange, signal }
    for (;;) {
      this.#changed = deferred()
      try {
        // The first line creates the folder.
        if ((await zk.exists(layout.audit, watching)) !== null) {
          const { children } = await zk.getChildren(layout.audit, watching)
          for (const name of children.toSorted()) await this.#log(`${layout.audit}/${name}`, signal)
        }
      } catch (error) {
        if (!(error instanceof NoNodeError)) throw error
        continue
      }
      await orAborted(this.#changed.promise, signal)
    }
  }

  /** The line is deleted last, so a change of leader can repeat it, but not lose it. */
  async #log(path: string, signal: AbortSignal): Promise<void> {
    const { zk, logger } = this.#term
    const { data } = await zk.getData(path, { signal })
    try {
      const record = decodeRecord(data, path)
      if (isRecord(record) && isRecord(record['entry'])) logAudit(logger, record['entry'] as AuditEntry)
      else logger.log('warn', 'an audit line is damaged', { path })
    } catch (error) {
      // A newer leader will log it.
      if (error instanceof NewerFormatError) return
      throw error
    }
    await zk.delete(path)
  }

  async #followConfigs(signal: AbortSignal): Promise<void> {
    const { zk, logger } = this.#term
    for await (const { author, path, value, version } of followConfigChanges(zk, signal)) {
      logAudit(logger, {
        by: author ?? '(another ZooKeeper client)',
        action: value === undefined ? 'config.delete' : 'config.set',
        subject: path,
        version: `0x${version.toString(16)}`,
      })
    }
  }
}
