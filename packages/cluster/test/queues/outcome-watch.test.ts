import { expect, test } from 'vitest'
import { OutcomeWatch } from '../../src/queues/client/outcome-watch.ts'

/** The producer has added the tasks 10 to 13 with its last frame. */
function open(isWatched: boolean) {
  const asked: number[] = []
  const watch = new OutcomeWatch(message => void (message.type === 'watch' && asked.push(...message.ids)))
  watch.onAdded({ producer: 1, number: 1, firstId: 10, kinds: [], items: [0, 0, 0, 0] }, isWatched)
  /** Resolves to the ids that the leader is asked for. */
  const wait = async (...ids: number[]): Promise<number[]> => {
    for (const id of ids) watch.wait(id)
    await new Promise(setImmediate)
    return asked.splice(0)
  }
  return { watch, wait }
}

test('outcome watch - asks for outcomes with the next frame once the program awaits most tasks', async () => {
  const { watch, wait } = open(false)
  expect(await wait(9, 10, 11, 14)).toEqual([9, 10, 11, 14])
  expect(watch.isEager).toBe(false)
  await wait(13)
  expect(watch.isEager).toBe(true)
})

test('outcome watch - does not ask for the tasks of a watched frame, until it misses an outcome', async () => {
  const { watch, wait } = open(true)
  expect(await wait(9, 10, 13, 14)).toEqual([9, 14])
  watch.onOutcomes({ type: 'outcomes', ids: [11] }, ['null'])
  expect(await wait(11)).toEqual([11])
})
