// @module-tag ci

import { readFileSync } from 'node:fs'
import { env, stdout } from 'node:process'
import { expect, test } from 'vitest'
import type { FrameItem } from '../../../src/queues/model/messages.ts'
import { SimulatedDay, type Period } from '../../support/simulated-day.ts'

const HOUR = 3_600
const atOnce = (count: number, item: FrameItem) => (second: number) =>
  Array(second === 0 ? count : 0).fill(item)
const trickle: Period['adds'] = (_, random) => (random() < 1 / 15 ? [0] : [])

const DAY: Record<string, Period> = {
  'a trickle that fills a third of one slot': { seconds: 8 * HOUR, taskSeconds: 5, adds: trickle },
  'a burst of 5,000 tasks of 20 s': { seconds: HOUR, taskSeconds: 20, adds: atOnce(5_000, 0) },
  'the trickle again': { seconds: 3 * HOUR, taskSeconds: 5, adds: trickle },
  'a backlog of 1,080 tasks with one order key': {
    seconds: 3 * HOUR,
    taskSeconds: 10,
    adds: atOnce(1_080, [0, { orderKey: 'k' }]),
  },
  'a pause, while the trickle goes on': { seconds: 2 * HOUR, taskSeconds: 5, isPaused: true, adds: trickle },
  'the end of the pause': { seconds: HOUR, taskSeconds: 5 },
  silence: { seconds: 6 * HOUR, taskSeconds: 5 },
}

test('scale - a day costs what docs/performance.md says, and aborts no task', () => {
  const day = new SimulatedDay({ min: 0, max: 10 })
  const periods = Object.entries(DAY).map(([name, period]) => ({ name, ...period, ...day.play(period) }))
  const sum = (field: 'seconds' | 'used' | 'ideal' | 'changes'): number =>
    periods.reduce((total, period) => total + period[field], 0)
  const most = (field: 'mostNodes' | 'wait' | 'lag'): number =>
    Math.max(...periods.map(period => period[field]))
  const whole = {
    ...{ name: 'the whole day', seconds: sum('seconds'), used: sum('used'), ideal: sum('ideal') },
    ...{ mostNodes: most('mostNodes'), changes: sum('changes'), wait: most('wait'), lag: most('lag') },
  }
  const rows = [...periods, whole].map(({ name, seconds, used, ideal, mostNodes, changes, wait, lag }) => {
    const numbers = [seconds / HOUR, used, ideal, mostNodes, changes, wait, lag]
    return `| ${[name, ...numbers.map(each => each.toLocaleString('en'))].join(' | ')} |`
  })
  if (env['CONCLAVE_LOGS'] !== undefined) stdout.write(`${rows.join('\n')}\n`)
  expect([day.abortedTasks, day.waiting, whole.seconds]).toEqual([0, 0, 24 * HOUR])
  expect(periods.map(({ mostNodes }) => mostNodes)).toEqual([1, 10, 1, 1, 1, 10, 0])
  const page = readFileSync(new URL('../../../../../docs/performance.md', import.meta.url), 'utf8')
  expect(page.replace(/ +/g, ' ')).toContain(rows.join('\n'))
})
