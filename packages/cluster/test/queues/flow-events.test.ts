// @module-tag ci

import { describe, expect, test } from 'vitest'
import { MAX_UNREAD_EVENTS } from '../../src/queues/ledger/tasks/unread-events.ts'
import { FlowScene } from '../support/queues/flow-scene.ts'

const ROUND_MS = 5_000

/** Each form resolves to the event, or to nothing. */
const RACES = {
  'the promises themselves': (wait, timer) => Promise.race([wait(), timer()]),
  'promises from then': async (wait, timer) =>
    (await Promise.race([wait().then(value => ({ value })), timer().then(() => ({}))])).value,
  'Promise.any, and a catch': (wait, timer) => {
    const event = wait()
    event.catch(() => {})
    return Promise.any([event, timer().finally(() => {})])
  },
}
const HIDDEN_RACE = (wait, timer) =>
  Promise.race([(async () => await wait())(), (async () => await timer())()])

/** Collects events. After each round without one, a step takes a second. */
function addLoop(scene: FlowScene, race, count: number) {
  scene.durations['remind'] = 1_000
  return scene.add(async ({ waitFor, sleep, step }) => {
    const events = []
    for (let round = 0; events.length < count; round++) {
      const event = await race(
        () => waitFor(`wait ${round}`, { event: 'e' }),
        () => sleep(`sleep ${round}`, ROUND_MS),
      )
      if (event === undefined || event === null) await step(`remind ${round}`, scene.work('remind'))
      else events.push(`${event} in ${round}`)
    }
    return events
  })
}

const reminded = (scene: FlowScene, count: number) =>
  scene.world.until(() => scene.runs.length < count && 'no reminder')

describe('flows - a wait that has lost a race', () => {
  test.each(Object.entries({ ...RACES, 'async functions': HIDDEN_RACE }))(
    'takes no event from a later round, with %s',
    async (_, race) => {
      await using scene = await FlowScene.start()
      const task = await addLoop(scene, race, 1)
      await reminded(scene, 2)
      await scene.world.advance(2_000)
      await scene.send(task, 'e', 'x')
      expect(await scene.outcome(task)).toEqual(['x in 2'])
    },
  )

  test.each(Object.entries(RACES))(
    'passes on the events between rounds in order, with %s',
    async (_, race) => {
      await using scene = await FlowScene.start()
      const task = await addLoop(scene, race, 4)
      await reminded(scene, 2)
      await scene.send(task, 'e', 'a', 'b', 'c')
      await scene.world.advance(2_000)
      await scene.takeOver()
      await scene.send(task, 'e', 'd')
      expect(await scene.outcome(task)).toEqual([
        'a in 2',
        'b in 3',
        'c in 4',
        expect.stringMatching(/^d in/),
      ])
    },
  )

  test('passes its event to an earlier wait that is still open', async () => {
    await using scene = await FlowScene.start()
    const task = await scene.add(async ({ waitFor, sleep }) => {
      const poll = async () => {
        await sleep('first', 100)
        await Promise.race([waitFor('loser', { event: 'e' }), sleep('winner', 100)])
      }
      return (await Promise.all([waitFor('e'), poll()]))[0]
    })
    await scene.world.advance(1_000)
    await scene.send(task, 'e', 'x')
    expect(await scene.outcome(task)).toBe('x')
  })

  test.each([0, 2_000])('gets its event if the task awaits it again, %i ms after a race', async afterMs => {
    await using scene = await FlowScene.start()
    let approval
    const task = await scene.add(async ({ waitFor, sleep, step }) => {
      scene.durations['remind'] = 1_000
      approval = waitFor<string>('e').then(value => `got ${value}`)
      for (let round = 0; ; round++) {
        const winner = await Promise.race([approval, sleep(`sleep ${round}`, ROUND_MS)])
        if (winner) return [winner, round, await waitFor('next', { event: 'e' })]
        await step(`remind ${round}`, scene.work('remind'))
      }
    })
    await reminded(scene, 1)
    await scene.world.advance(afterMs)
    await scene.send(task, 'e', 'x', 'y')
    expect(await scene.outcome(task)).toEqual(['got x', 1, 'y'])
  })
})

describe('flows - waits that race nothing', () => {
  test('a wait beside steps in Promise.all keeps its event', async () => {
    await using scene = await FlowScene.start()
    Object.assign(scene.durations, { a: 100, b: 1_000 })
    const task = await scene.add(async ({ waitFor, step }) => {
      const both = step('a', scene.work('a')).then(() => step('b', scene.work('b')))
      const [first] = await Promise.all([waitFor('first', { event: 'e' }), both])
      return [first, await waitFor('second', { event: 'e' })]
    })
    await reminded(scene, 2)
    await scene.send(task, 'e', 'x')
    await scene.world.advance(2_000)
    await scene.send(task, 'e', 'y')
    expect(await scene.outcome(task)).toEqual(['x', 'y'])
  })

  test('the oldest wait gets the first event', async () => {
    await using scene = await FlowScene.start()
    const task = await scene.add(async ({ waitFor, step }) => {
      const first = waitFor('first', { event: 'e' })
      await step('a', scene.work('a'))
      return Promise.all([first, waitFor('second', { event: 'e' }), waitFor('third', { event: 'e' })])
    })
    await scene.world.advance(1_000)
    await scene.send(task, 'e', 1, 2, 3)
    expect(await scene.outcome(task)).toEqual([1, 2, 3])
  })
})

describe('flows - unread events', () => {
  const refusals = (scene: FlowScene, task, values: unknown[]) =>
    scene.world.passing(
      Promise.allSettled(values.map(value => task.send('noise', value))).then(results =>
        results.flatMap(result => (result.status === 'rejected' ? result.reason.message : [])),
      ),
    )

  test.each([
    ['small', Array(MAX_UNREAD_EVENTS + 1).fill(1)],
    ['large', Array(53).fill('x'.repeat(10_000))],
  ])('%s ones keep out no awaited event, no early event and no step', async (_, values) => {
    await using scene = await FlowScene.start()
    const task = await scene.add(async ({ waitFor, step }) => {
      const { length } = await waitFor<string>('go')
      await Promise.all(Array.from({ length: 400 }, (_, at) => step(`step ${at}`, () => at)))
      return [length, await waitFor('early'), await waitFor('noise')]
    })
    await scene.world.advance(100)
    expect(await refusals(scene, task, values)).toEqual([
      expect.stringContaining("does not wait for 'noise'"),
    ])
    await scene.send(task, 'early', 'x'.repeat(5_000))
    await scene.takeOver()
    await scene.send(task, 'go', 'x'.repeat(200_000))
    expect(await scene.outcome(task)).toEqual([200_000, 'x'.repeat(5_000), values[0]])
  })
})
