import { sleep } from '@conclave/core'
import { removeTopic, Topic } from '@conclave/recipes'
import type { FaultRunBehaviour } from '@conclave/testing'

/** Records what publishers and subscribers see, and checks the promises of topics. */
export class BroadcastHistory {
  /** A message's id is its index. */
  readonly sent: { from: string; outcome?: string }[] = []
  /** For each subscriber: ids, and gaps with the number of messages that were sent before them. */
  readonly seen: (number | { reason: string; sent: number })[][] = []

  subscribe(topic: Topic, onMessage = (): unknown => undefined) {
    const events = []
    this.seen.push(events)
    const onMissed = ({ reason }) => events.push({ reason, sent: this.sent.length })
    return topic.subscribe(({ id }) => (events.push(id), onMessage()), { onMissed })
  }

  async publish(topic: Topic, from: string, bytes = 0, options = {}): Promise<number> {
    const id = this.sent.push({ from }) - 1
    this.sent[id].outcome = await topic.publish({ id, pad: 'x'.repeat(bytes) }, options).then(
      () => 'acknowledged',
      error =>
        /TIMEOUT|ABORTED|CONNECTION_LOSS|SESSION_EXPIRED|CLOSED/.test(error.code)
          ? error.outcome
          : Promise.reject(error),
    )
    return id
  }

  hasReachedAll(id: number): boolean {
    return this.seen.every(events => events.includes(id))
  }

  /** Checks the messages for which `isDue` holds. */
  check(isDue = (_id: number) => true): void {
    const ids = this.seen.map(events => new Set(events.filter(event => typeof event === 'number')))
    for (const a of ids)
      for (const b of ids)
        if (String([...a].filter(id => b.has(id))) !== String([...b].filter(id => a.has(id))))
          throw new Error('two subscribers saw different orders')
    for (const events of this.seen)
      for (const from of new Set(this.sent.map(({ from }) => from))) this.#checkSender(events, from, isDue)
  }

  /** A gap excuses a message only if it lies between the message's delivered neighbours, and after its publication. */
  #checkSender(events, from, isDue): void {
    let [last, excused] = [-1, 0]
    for (const event of [...events, this.sent.length]) {
      if (typeof event !== 'number') excused = event.sent
      else if ((this.sent[event]?.from ?? from) === from) {
        if (event <= last) throw new Error(`message ${event} arrived twice or out of order`)
        if (this.sent[event]?.outcome === 'not-applied')
          throw new Error(`the refused message ${event} arrived`)
        for (let id = Math.max(last + 1, excused); id < event; id++)
          if (this.sent[id].from === from && this.sent[id].outcome === 'acknowledged' && isDue(id))
            throw new Error(`message ${id} was lost in silence`)
        ;[last, excused] = [event, 0]
      }
    }
  }
}

export function broadcasting(): FaultRunBehaviour {
  const history = new BroadcastHistory()
  const lateIds = new Map<string, number>()
  return {
    prepare: ({ participants }) =>
      Promise.all(participants.map(({ zk }) => history.subscribe(new Topic(zk, 'news')))),
    async act({ name, zk }, { random, faultsEndedMs, observer }, signal) {
      const publish = () =>
        history.publish(new Topic(zk, 'news'), name, random.float() ** 8 * 20_000, {
          signal,
          timeoutMs: random.float() * 8_000,
        })
      if (faultsEndedMs === Infinity && random.float() < 0.02) await removeTopic(observer, 'news')
      const [, id] = await Promise.all([publish(), publish()])
      await sleep(zk.platform.clock, random.float() * 500)
      if (faultsEndedMs < Infinity && history.hasReachedAll(id)) lateIds.set(name, id)
    },
    hasRecovered: ({ participants }) => lateIds.size === participants.length,
    closed: async () => history.check(id => id < lateIds.get(history.sent[id].from)!),
  }
}
