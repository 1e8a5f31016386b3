import { expect, test } from 'vitest'
import { startScene } from '../support/queues/control-scene.ts'
import { HOUR_MS, range, TINY_SHELVES } from '../support/queues/shelved-scene.ts'

const STEP_MS = 300_000

/** Adds `draft 1` with an own id that has expired, but is still on a shelf. So the add waits for the store. */
async function startDeferredDraft() {
  const scene = await startScene(
    async (input: string, { waitFor }) =>
      input === 'old'
        ? input
        : `${input}: ${await waitFor<string>('go', { timeoutMs: 60_000 }).catch(() => 'no event')}`,
    { foldLimits: { commits: 200, bytes: 1e6, ageMs: 600_000, shelves: TINY_SHELVES }, slots: 2 },
  )
  const { world, queue, does } = scene
  const oldTask = (at: number) => ({
    task: 'work',
    input: 'old',
    id: `k${at}`,
    retentionMs: HOUR_MS + at * STEP_MS,
  })
  for (let first = 0; first < 240; first += 30) {
    await does(queue.addMany(range(30).map(at => oldTask(first + at))))
    await does(queue.drained())
  }
  await world.openStore()
  await world.advance(10_000)
  await scene.skip(HOUR_MS + 125 * STEP_MS)
  await world.advance(5_000)
  const { shelves, catalogue } = world.auditor.ledger
  const [entry] = catalogue.queues.values()
  const id = range(125)
    .map(at => `k${at}`)
    .find(each => [...shelves.withName(entry!, 'ownId', each)].length > 0)
  expect(id).toBeDefined()
  await scene.stop()
  const add = (input: string, options = {}) =>
    does(queue.add('work', input, { debounceKey: 'd', ...options }))
  return { ...scene, add, first: await add('draft 1', { id }) }
}

test('debounce key - a later add replaces a task that waits for the store', async () => {
  await using scene = await startDeferredDraft()
  const second = await scene.add('draft 2')
  await scene.does(second.send('go', 'second'))
  await scene.start()
  expect(await scene.endOf(scene.first)).toBe('draft 2: second')
  expect(scene.begun).not.toContain('draft 1')
})

test('debounce key - a task that waits for the store keeps its event', async () => {
  await using scene = await startDeferredDraft()
  await scene.does(scene.first.send('go', 'first'))
  const second = await scene.add('draft 2')
  await scene.does(second.send('go', 'second'))
  await scene.start()
  expect([await scene.endOf(scene.first), await scene.endOf(second)]).toEqual([
    'draft 1: first',
    'draft 2: second',
  ])
})
