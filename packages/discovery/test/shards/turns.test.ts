import { expect, onTestFinished, test } from 'vitest'
import { start } from './virtual-shards.ts'

test('shards - each load and each unload has its own turn of the event loop', { tags: ['ci'] }, async () => {
  const { replica, pass } = await start(128)
  const turns: number[] = []
  let turn = 0
  let counter = setImmediate(function count() {
    turn++
    counter = setImmediate(count)
  })
  onTestFinished(() => clearImmediate(counter))
  const compute = async () => turns.push(await Promise.resolve().then(() => turn))
  const { stop } = await replica(compute, { unload: compute })
  await pass(5_000)
  stop()
  await pass(5_000)
  expect([turns.length, new Set(turns).size]).toEqual([256, 256])
})
