// @module-tag ci

import { describe, expect, test } from 'vitest'
import type { TaskId } from '../../src/base/tasks/task-id.ts'
import { ShelfMachine } from '../support/queues/shelf-machine.ts'

/** The dispatcher asks again whenever a backlog has changed. */
function settledNeeds(world: ShelfMachine, id: TaskId): unknown[] {
  for (let round = 0; round < 3; round++) {
    expect([...world.machine.needsOf(id)]).toHaveLength(1)
    world.flush()
  }
  return [...world.machine.needsOf(id)]
}

function readyNeedOf({ ledger: { tasks } }: ShelfMachine, id: TaskId): unknown {
  return { type: 'ready', backlogId: tasks.kinds[tasks.rowOf(id)]?.id, index: tasks.tickets[tasks.rowOf(id)] }
}

describe('shelves - a task that a running attempt waits for', () => {
  test.for([500, 999])('may start before the backlog, as number %i', at => {
    const world = new ShelfMachine()
    const id = world.add(1_000)[at]!
    expect(settledNeeds(world, id)).toEqual([readyNeedOf(world, id)])
    expect(world.counts.reads).toBeLessThan(2)
    expect(new Set(world.drain()).size).toBe(1_000)
  })

  test('needs the first task of its order key, which is on a shelf', () => {
    const world = new ShelfMachine()
    const ids = world.add(1_000, at => ({ orderKey: `k${at}` }))
    expect(world.ledger.shelves.withId(ids[500]!)).toBeDefined()
    const [id] = world.add(1, () => ({ orderKey: 'k500' }))
    expect(settledNeeds(world, id!)).toEqual([readyNeedOf(world, ids[500]!)])
  })

  test('is stalled if no node runs its kind', () => {
    const world = new ShelfMachine()
    const ids = world.add(1_000)
    const watched = [ids[0]!, ids[500]!, ids[999]!]
    world.machine.subscribers.join(1)
    expect(world.machine.watch(1, watched)).toEqual([])
    const stalls = new Map([...world.ledger.catalogue.kinds.values()].map(({ id }) => [id, 'no node']))
    expect(world.machine.stalledWaits(1, stalls)).toEqual([['no node', watched]])
    expect(world.counts.reads).toBe(0)
  })
})
