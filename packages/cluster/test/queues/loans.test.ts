// @module-tag ci

import { describe, expect, test } from 'vitest'
import { LOAN_MS } from '../../src/queues/ledger/fold.ts'
import { KIND } from '../support/queues/bare-machine.ts'
import { replaceNode } from '../support/queues/faults.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import { INPUT, ShelfMachine } from '../support/queues/shelf-machine.ts'

const OTHER = { ...KIND, task: 'other' }

/** The first 100 tasks have ended, and the next ones have their inputs in the store. */
function drained(placingOf?: Parameters<ShelfMachine['add']>[1]) {
  const world = new ShelfMachine()
  const ids = world.add(1_000, placingOf).slice(100)
  world.drain(100)
  expect(world.ledger.tasks.loans.of(world.ledger.find(ids[0]!))).toBeDefined()
  return { world, ids }
}

function takeOverWithoutStore(world: ShelfMachine): void {
  world.isPrompt = false
  world.takeOver()
  world.setStore({ isDown: true })
}

function restoreStore(world: ShelfMachine): void {
  world.isPrompt = true
  world.setStore({})
}

describe('loans', () => {
  test('let each input pass through the log only once', () => {
    const { world, ids } = drained()
    expect(world.drain()).toEqual(ids)
    expect(world.counts.loggedInputs).toBe(1_000)
  })

  test('leave their inputs to the outcomes of a queue that keeps details', () => {
    const world = new ShelfMachine()
    world.configure({ keepDetails: true })
    world.add(1_000)
    world.drain(100)
    world.machine.foldSoon()
    const [last] = world.drain(1)
    expect(world.ledger.tasks.loans.size).toBeGreaterThan(0)
    takeOverWithoutStore(world)
    expect(world.ledger.outcomeOf(last!)?.flow?.input).toBe(INPUT)
  })

  test('end by themselves, so that a later takeover needs no store', () => {
    const { world, ids } = drained()
    world.pass(2 * LOAN_MS - 1)
    expect(world.ledger.tasks.loans.size).toBeGreaterThan(0)
    world.pass(1)
    expect([world.ledger.tasks.loans.size, world.objects.size]).toEqual([0, world.ledger.shelves.size])
    takeOverWithoutStore(world)
    expect(world.drain(10)).toEqual(ids.slice(0, 10))
  })

  test.for([false, true])(
    'are read by the next leader, and nothing overtakes them (folded: %s)',
    isFolded => {
      const { world, ids } = drained()
      if (isFolded) world.machine.foldSoon()
      world.isPrompt = false
      world.takeOver()
      expect(world.ledger.tasks.loans.isUnread(world.ledger.find(ids[0]!))).toBe(true)
      const [other] = world.add(1, undefined, OTHER)
      world.add(1, () => ({ key: 'recent' }))
      expect(world.drain()).toEqual([other])
      restoreStore(world)
      expect(world.drain().filter(id => id < other!)).toEqual(ids)
    },
  )
})

describe('loans - a takeover while the store is down', () => {
  test('takes the outcomes of running attempts, and lets recent tasks go on', () => {
    const { world, ids } = drained()
    const run = world.start()!
    takeOverWithoutStore(world)
    run.end()
    expect(world.ledger.outcomeOf(run.id)?.status).toBe('succeeded')
    const [recent] = world.add(1)
    const during = world.drain()
    expect([during.includes(recent!), during.includes(ids[1]!)]).toEqual([true, false])
    restoreStore(world)
    expect([...during, ...world.drain()].sort((a, b) => a - b)).toEqual([...ids.slice(1), recent])
  })

  test('repeats a failed attempt when the store is back, also after folds and a further takeover', () => {
    const { world, ids } = drained(() => ({ orderKey: 'a' }))
    const run = world.start()!
    takeOverWithoutStore(world)
    run.end('failed')
    world.machine.foldSoon()
    world.pass(600_000)
    takeOverWithoutStore(world)
    expect([world.drain(), world.machine.inspection.inspect(run.id)]).toMatchObject([[], { attempts: 1 }])
    world.machine.validate()
    restoreStore(world)
    expect(world.drain()).toEqual(ids)
  })
})

describe.for(['missing', 'damaged'])('loans - an object that is %s at a takeover', how => {
  function lose() {
    const { world, ids } = drained()
    const { tasks } = world.ledger
    const loan = tasks.loans.of(world.ledger.find(ids[0]!))!
    const own = tasks.loans
      .rowsOf(loan)
      .map(row => tasks.ids[row]!)
      .sort((a, b) => a - b)
    const data = world.objects.get(loan.object)!
    if (how === 'missing') world.objects.delete(loan.object)
    else world.objects.set(loan.object, Buffer.from(data).fill(65, 500, 508))
    world.takeOver()
    expect([world.drain(), world.lost]).toEqual([ids.filter(id => !own.includes(id)), [loan.object]])
    return { world, own, object: loan.object, data }
  }

  test('harms only its own tasks, and may come back', () => {
    const { world, own, object, data } = lose()
    world.objects.set(object, data)
    world.pass(60_000)
    expect(world.drain()).toEqual(own)
  })

  test('fails its tasks in a repair', () => {
    const { world, own, object } = lose()
    world.machine.shelving.loans.repair(name => name === object)
    expect(own.map(id => world.ledger.outcomeOf(id)?.value)).toEqual(
      own.map(() => expect.stringContaining('was lost with an object of the store')),
    )
    world.flush()
    expect([world.objects.size, world.ledger.tasks.count]).toEqual([0, 0])
  })
})

test('loans - a question to a new leader waits for the input of its task', async () => {
  const shelves = { ledgerBytes: 2_000, frontBytes: 600, shelfBytes: 600, soonMs: 500 }
  await using world = await QueueWorld.start({
    foldLimits: { commits: 500, bytes: 1e6, ageMs: 600_000, shelves },
  })
  const producer = await world.addProducer()
  await world.openStore()
  await world.passing(producer.queue().pause())
  const adds = Array.from({ length: 30 }, () => producer.add())
  for (let count = 0; count < 2; count++) world.addNode()
  await world.until(() => world.store.pages().length < 3 && 'nothing moves to the store')
  await world.advance(500)
  await world.passing(adds.at(-1)!.task!.change({ priority: 1 }))
  world.store.delayMs = 1_500
  replaceNode(world, world.leader!)
  const loans = () => world.leader?.leader?.queues?.machine.shelving.loans
  await world.until(() => loans()?.isPending !== true && 'the next leader reads no loan')
  const { task, script } = adds.at(-2)!
  expect((await world.passing(task!.info())).input).toMatchObject({ serial: script.serial })
})
