import { isRecord, logAudit, messageOf, NewerFormatError, type AuditEntry } from '@conclave/core'
import { followConfigChanges } from '@conclave/recipes'
import type { Duty, Term } from '../znodes/duty.ts'
import { ignoring } from '../znodes/ignoring.ts'
import { decodeRecord } from '../znodes/record-format.ts'
import { listPaths } from '../znodes/requests.ts'
import { untilAnswered, untilFound } from '../znodes/until-answered.ts'

/** Logs the lines of `AuditTrail`, and the changes of configurations. A failure here never ends the term. */
export class AuditDuty implements Duty {
  readonly #term: Pick<Term, 'zk' | 'layout' | 'logger'>
  readonly #closing = new AbortController()

  constructor(term: Pick<Term, 'zk' | 'layout' | 'logger'>) {
    this.#term = term
  }

  start(): void {
    const { zk, layout, logger } = this.#term
    const { signal } = this.#closing
    const warn = (what: string) => (error: unknown) => {
      if (signal.aborted || zk.state === 'closed') return
      logger.log('warn', `this leader logs no audit lines for ${what}`, { reason: messageOf(error) })
    }
    untilFound(zk, [layout.audit], watch => this.#logTrail(watch), signal).catch(
      warn('jobs, schedules and nodes'),
    )
    untilAnswered(zk, () => this.#followConfigs(signal), signal).catch(warn('configurations'))
  }

  close(): void {
    this.#closing.abort()
  }

  async #logTrail(watch: () => void): Promise<void> {
    const { zk, layout } = this.#term
    const { signal } = this.#closing
    // The first line creates the folder.
    if ((await zk.exists(layout.audit, { watch, signal })) === null) return
    for (const path of (await listPaths(zk, layout.audit, watch)).sort())
      await this.#log(path, signal).catch(ignoring('NO_NODE'))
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
