// 0.7.0 programs whose batches 0.8.0 overlapped. ../eecf225/mended-programs.test.ts has the batches that must overlap.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { builtRelease, RELEASES } from '../../../scripts/releases.mjs'
import { outputOf, programsOf, Stage } from '../stage.ts'

const program = programsOf('0.7.0')

/** Makes ten calls, the last nine while the first batch runs. Overlapping batches lose an update of the total. */
async function totalOf(
  stage: Stage,
  durable: boolean,
  firstBatchMs: number,
  timeoutMs = 60_000,
): Promise<number> {
  const script = stage.script(`
    import { setTimeout } from 'node:timers/promises'
    const cluster = await conclave.connectCluster()
    let total = 0, onBatch
    const started = new Promise(resolve => (onBatch = resolve))
    await cluster.queue('q').work({
      count: conclave.batched(async inputs => {
        const before = total
        onBatch()
        if (inputs.includes('first')) await setTimeout(${firstBatchMs})
        total = before + inputs.length
      }),
    })
    const call = input => cluster.call('q#count', input, { durable: ${durable}, timeoutMs: ${timeoutMs} })
    await Promise.all([call('first'), ...Array.from({ length: 9 }, () => started.then(() => call('later')))])
    console.log(String(total))
    await cluster.close()`)
  return Number(await outputOf(script))
}

program('keeps a total in batches of durable calls', { both: 10 }, async stage => {
  await stage.server()
  return totalOf(stage, true, 1_000)
})

program('keeps a total in slow batches of calls whose deadline is far', { both: 10 }, async stage => {
  await stage.server()
  return totalOf(stage, false, 8_000)
})

program('keeps a total in batches of calls with a shorter timeout', { both: 10 }, async stage => {
  await stage.server()
  return totalOf(stage, false, 2_000, 15_000)
})

test(
  'durable calls - keep a total through a 0.8.0 hub, which drops their deadline',
  { tags: ['ci', 'release-0-8-0'] },
  async () => {
    await using stage = new Stage()
    await stage.hub('', join(await builtRelease(RELEASES['0.8.0']), 'packages/conclave/bin/conclave.js'))
    expect(await totalOf(stage, true, 1_000)).toBe(10)
  },
)
