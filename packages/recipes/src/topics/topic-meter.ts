// Clients add their counts to the totals in a topic's `subscribers` znode, whose children are the subscriptions.
// All of this is best effort: a client that may only read still gets its messages.

import { BadVersionError, shutdownOf, type ZooKeeper } from '@conclave/client'
import type { Timer } from '@conclave/core'
import { untilAnswered } from '../until-answered.ts'
import { decodeCounts, pathOf, type LagReport, type TopicCounts } from './topic-format.ts'

/** The delay grows with the number of subscribers, so that a topic causes about five reports per second at most. */
const MIN_REPORT_DELAY_MS = 1_000
const REPORT_DELAY_MS_PER_SUBSCRIBER = 200
const LAST_REPORT_TIMEOUT_MS = 1_000

export class TopicMeter {
  /** The topic's subscriptions in all processes, as last seen. */
  subscribers = 0
  readonly #zk: ZooKeeper
  readonly #path: string
  #unreported: Record<keyof TopicCounts, number> = decodeCounts(null)
  #scheduled: Timer | undefined
  #reported: Promise<void> = Promise.resolve()

  constructor(zk: ZooKeeper, name: string) {
    this.#zk = zk
    this.#path = pathOf(name, 'subscribers')
  }

  get reportDelayMs(): number {
    return Math.max(MIN_REPORT_DELAY_MS, this.subscribers * REPORT_DELAY_MS_PER_SUBSCRIBER)
  }

  count(what: keyof TopicCounts, amount = 1): void {
    this.#unreported[what] += amount
    this.#scheduled ??= this.#schedule()
  }

  /** Lists a subscription until `leave`, or until the end of the session. */
  async enter(id: string): Promise<void> {
    await this.#zk.create(`${this.#path}/${id}`, null, { mode: 'ephemeral' }).catch(() => {})
    this.subscribers = (await this.#zk.exists(this.#path))?.numChildren ?? 0
  }

  /** `undefined` withdraws the report. */
  async reportLag(id: string, report: LagReport | undefined): Promise<void> {
    const data = report === undefined ? null : JSON.stringify(report)
    await untilAnswered(this.#zk, () => this.#zk.setData(`${this.#path}/${id}`, data)).catch(() => {})
  }

  leave(id: string): void {
    this.#zk.delete(`${this.#path}/${id}`).catch(() => {})
  }

  /** Reports at once, because the client is about to close. */
  async flush(): Promise<void> {
    if (this.#zk.state === 'connected')
      await shutdownOf(this.#zk).within(
        "a topic's metrics",
        () => this.#reportInTurn(),
        LAST_REPORT_TIMEOUT_MS,
      )
  }

  #schedule(): Timer {
    const { clock, random } = this.#zk.platform
    const forget = shutdownOf(this.#zk).add('end', () => this.flush())
    const report = (): void => void this.#reportInTurn().then(forget)
    return clock.setTimer(this.reportDelayMs * (0.5 + random.float() / 2), report, { unref: true })
  }

  #reportInTurn(): Promise<void> {
    return (this.#reported = this.#reported.then(() => this.#report()).catch(() => {}))
  }

  async #report(): Promise<void> {
    if (this.#scheduled === undefined) return
    this.#scheduled.cancel()
    const own = this.#unreported
    this.#unreported = decodeCounts(null)
    this.#scheduled = undefined
    for (;;) {
      const { data, stat } = await this.#zk.getData(this.#path)
      this.subscribers = stat.numChildren
      const { published, delivered, missed } = decodeCounts(data)
      const totals = {
        published: published + own.published,
        delivered: delivered + own.delivered,
        missed: missed + own.missed,
      }
      try {
        await this.#zk.setData(this.#path, JSON.stringify(totals), { expectedVersion: stat.version })
        return
      } catch (error) {
        if (!(error instanceof BadVersionError)) throw error
      }
    }
  }
}
