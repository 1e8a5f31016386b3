import { once } from 'node:events'
import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { SLOW_LOAD_MS } from '../../src/shards/shard-slot.ts'
import { never, start } from './virtual-shards.ts'

const DRAIN_MS = 30_000

/** One shard. A replica logs its loads, and both ends of its unloads. */
async function logged() {
  const scene = await start(1)
  const log: string[] = []
  const add = (
    name: string,
    unload: () => unknown = () => sleep(scene.clock, 1_000),
    load = (): unknown => 0,
  ) =>
    scene.replica(async () => (log.push(`load ${name}`), await load(), name), {
      drainTimeoutMs: DRAIN_MS,
      async unload({ state, isHeld }) {
        log.push(`unload ${String(state)}${isHeld() ? '' : ' without its lease'}`)
        await unload()
        log.push('unloaded')
      },
    })
  return { ...scene, log, add }
}

test('unload - a move ends the streams, finishes the requests, unloads, and only then loads elsewhere', async () => {
  const { add, log, clock, pass } = await logged()
  const [a] = [await add('a'), await add('b')]
  void a.shards.asOwner('k', ({ moveSignal }) => once(moveSignal, 'abort').then(() => log.push('stream')))
  void a.shards.asOwner('k', ({ signal }) => sleep(clock, 2_000, signal).then(() => log.push('request')))
  a.stop()
  await pass(3_100)
  expect(log).toEqual(['load a', 'stream', 'request', 'unload a', 'unloaded', 'load b'])
})

test('unload - after a lost lease, it follows the requests, and precedes the next load of the same replica', async () => {
  const { add, log, clock, pass } = await logged()
  const a = await add('a')
  void a.shards.asOwner('k', async ({ moveSignal }) => {
    await once(moveSignal, 'abort')
    await sleep(clock, 8_000)
    log.push('request')
  })
  a.process.freeze()
  await clock.advance(20_000)
  a.process.thaw()
  await pass(10_000)
  expect(log).toEqual(['load a', 'request', 'unload a without its lease', 'unloaded', 'load a'])
})

test.each([
  ['an unload', never, () => {}, ['unload a']],
  ['a request', () => {}, never, ['unload a without its lease', 'unloaded']],
])(
  'unload - %s that hangs holds the shard only for the drain timeout',
  async (_, unload, request, events) => {
    const { add, log, pass } = await logged()
    const [a] = [await add('a', unload), await add('b')]
    void a.shards.asOwner('k', request)
    a.stop()
    await pass(DRAIN_MS - 100)
    expect(log).not.toContain('load b')
    await pass(200)
    await a.serving
    expect(log.toSorted()).toEqual(['load a', 'load b', ...events])
  },
)

test('unload - an error is logged, and the shard moves', async () => {
  const { add, log, pass, warnings } = await logged()
  const [a] = [await add('a', () => Promise.reject(new Error('stuck'))), await add('b')]
  a.stop()
  await pass(100)
  expect([log, warnings]).toEqual([['load a', 'unload a', 'load b'], ['a shard cannot be unloaded']])
})

test.each([
  [SLOW_LOAD_MS - 2_000, ['unload a', 'unloaded', 'load b']],
  [SLOW_LOAD_MS + 2_000, ['load b', 'unload a without its lease', 'unloaded']],
])('unload - follows a load that succeeds %i ms into a move', async (loadMs, events) => {
  const { add, log, clock, pass } = await logged()
  const [a] = [await add('a', undefined, () => sleep(clock, loadMs)), await add('b')]
  a.stop()
  await pass(loadMs + 2_000)
  expect(log).toEqual(['load a', ...events])
})

test('unload - follows no failed load', async () => {
  const { add, log, pass } = await logged()
  const a = await add('a', undefined, () => Promise.reject(new Error('corrupt')))
  await pass(1_000)
  a.stop()
  await pass(1_000)
  expect(new Set(log)).toEqual(new Set(['load a']))
})
