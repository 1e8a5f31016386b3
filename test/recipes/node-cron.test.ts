// Runs the recipe's lines for node-cron in three processes whose clocks differ.

import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { hubScene } from '../hub/support/scene.ts'
import { program } from '../support/programs.ts'

const [, LINES] = /^```js\n(cron\.setRun[^]*?)^```/m.exec(readText('docs/recipes/schedule.md'))!

const replica = (skewMs: number): string => `
import { createRequire } from 'node:module'
import { connectCluster } from 'conclave'
import { cronCoordinator } from 'conclave/recipes'
const RealDate = Date
globalThis.Date = class extends RealDate {
  constructor(...given) { super(...(given.length > 0 ? given : [Date.now()])) }
  static now() { return RealDate.now() + ${skewMs} }
}
const cron = createRequire(${JSON.stringify(program('node-cron'))})('node-cron')
const cluster = await connectCluster({ closeOnSignal: true })
const report = ({ date }) => console.log('tick', date.getTime())
${LINES!.replace('0 3 * * *', '* * * * * *').replace("'report'", "'daily/report: Ü'")}
console.log('ready')`

test(
  'cronCoordinator - node-cron runs each tick once, although clocks differ',
  { tags: ['node-cron'] },
  async () => {
    await using scene = await hubScene()
    const replicas = await Promise.all(
      [2_500, 0, -1_200].map(async skewMs => {
        const options = { cwd: `${root}test`, env: { CONCLAVE_CONNECT: scene.url } }
        const child = new TestProcess(
          process.execPath,
          ['--input-type=module', '-e', replica(skewMs)],
          options,
        )
        onTestFinished(async () => void (await child.kill()))
        await child.line(line => line === 'ready' || undefined)
        return child
      }),
    )
    // Each replica runs ticks once the faster ones have left.
    for (const child of replicas) {
      await eventually(() => child.stdout.split('tick').length > 3, { timeoutMs: 120_000 })
      expect((await child.terminate(60_000)).code).toBe(0)
      expect(child.stderr).not.toContain('ConclaveWarning')
    }
    const ticks = replicas.flatMap(({ stdout }) => stdout.match(/^tick \d+/gm) ?? [])
    expect(ticks).toEqual([...new Set(ticks)])
  },
)
