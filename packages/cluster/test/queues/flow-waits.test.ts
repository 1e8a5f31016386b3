import { expect, test } from 'vitest'
import type { WaitHook, WaitTarget } from '../../src/base/tasks/task-wait.ts'
import { FlowScene } from '../support/queues/flow-scene.ts'

test('waits for one event - get the events in their order, also if each is chained at once', async () => {
  await using scene = await FlowScene.start()
  const task = await scene.add(({ waitFor }) =>
    Promise.all(['first', 'second'].map(name => waitFor(name, { event: 'e' }).then(value => [name, value]))),
  )
  await scene.world.advance(1_000)
  await scene.send(task, 'e', 1, 2)
  expect(await scene.outcome(task)).toEqual([
    ['first', 1],
    ['second', 2],
  ])
})

test('wait that has lost a race - passes its event to no wait for another event', async () => {
  await using scene = await FlowScene.start()
  const task = await scene.add(async ({ waitFor, sleep }) => {
    await Promise.race([waitFor('approved'), sleep('patience', 100)])
    await sleep('pause', 5_000)
    return waitFor('paid')
  })
  await scene.world.advance(1_000)
  await scene.send(task, 'approved', 'too late')
  await scene.world.advance(10_000)
  await scene.send(task, 'paid', 'in full')
  expect(await scene.outcome(task)).toBe('in full')
})

test('result without options - lends the slot of the task that waits for it', async () => {
  await using scene = await FlowScene.start()
  const task = await scene.add(({ step }) => step('a', scene.work('a')))
  const loans: (WaitTarget | 'returned')[] = []
  const hook: WaitHook = target => (loans.push(target), () => void loans.push('returned'))
  const key = Symbol.for('conclave.wait')
  const earlier = globalThis[key]
  globalThis[key] = hook
  try {
    expect(await scene.outcome(task)).toBe('a')
  } finally {
    globalThis[key] = earlier
  }
  expect(loans).toEqual([{ task: expect.any(Number) as number, isLimited: false }, 'returned'])
})
