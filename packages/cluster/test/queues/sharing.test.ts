import { expect, test } from 'vitest'
import { QueueMachine } from '../../src/queues/machine/queue-machine.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { assignments, Driver, job, results, type Assign, type Effect } from '../support/dispatch-driver.ts'

/** The machines of the dispatcher and the queues, with one worker and servers that confirm at once. */
function open() {
  const driver = new Driver()
  // The backlogs of a queue tell the dispatcher of their changes only after a step.
  driver.isChecking = false
  const ports = { now: () => 1_000 + driver.nowMs, random: () => 0, onChange: () => {} }
  const queues = new QueueMachine(new Ledger(), { generation: 0, commits: 0, bytes: 0 }, ports)
  const assigned: Assign[] = []
  const take = (effects: readonly Effect[]): void => {
    assigned.push(...assignments(effects))
    for (const effect of effects)
      if (effect.type === 'recall' && effect.isStrict)
        take(driver.step({ type: 'recalled', workerId: effect.workerId }))
  }
  const settle = (first: readonly Effect[]): void => {
    take(driver.commit(first))
    for (let effects; (effects = queues.takeEffects()).length > 0;)
      for (const effect of effects) {
        if (effect.type === 'commit') queues.committed(undefined)
        else if (effect.type === 'dispatch') take(driver.step(effect.event))
      }
  }
  let frames = 0
  return {
    driver,
    settle,
    assigned,
    add(queue: string, count: number, priority = 0): void {
      const items = new Array<number>(count).fill(0)
      const kinds = [{ queue, task: 'work', attempts: 3, priority }]
      queues.addFromInbox(
        { producer: 1, number: ++frames, firstId: frames * 1e6, kinds, items },
        items.map(String),
        0,
      )
      settle([])
    },
    /** Ends the oldest tasks one by one, and counts them by queue or job. */
    run(count: number): Record<string, number> {
      const counts: Record<string, number> = {}
      while (count-- > 0) {
        const { items, ...rest } = assigned.shift()!
        if (items.length > 1) assigned.unshift({ ...rest, items: items.slice(1) })
        const name = rest.spec.queue ?? rest.spec.id
        counts[name] = (counts[name] ?? 0) + 1
        const event = results({ ...rest, items: items.slice(0, 1) }, '0')
        if (event.type === 'results')
          settle(driver.step({ ...event, results: [{ ...event.results[0]!, runMs: 100 }] }))
      }
      return counts
    },
  }
}

test('sharing - a long queue, a later queue and a later job each get their part', { tags: ['ci'] }, () => {
  const { driver, settle, add, run } = open()
  settle(driver.link('w', { slots: 4 }))
  add('early', 2_000)
  run(100)
  add('late', 2_000)
  settle(driver.load(job('job', 2_000)))
  const counts = run(600)
  for (const name of ['early', 'late', 'job']) expect(counts[name], name).toBeGreaterThan(120)
})

test('sharing - a queue with a higher priority takes all room from a job and from other queues', () => {
  const { driver, settle, add, run } = open()
  settle(driver.link('w', { slots: 4 }))
  settle(driver.load(job('job', 2_000)))
  add('usual', 2_000)
  add('urgent', 2_000, 1)
  run(100)
  expect(run(200)).toEqual({ urgent: 200 })
})
