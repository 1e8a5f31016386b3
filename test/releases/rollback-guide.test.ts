// test/deploy/production.test.ts follows the same guide with tarballs and systemd's unit.

import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease, PREVIOUS_VERSION, RELEASES, releaseTag } from '../../scripts/releases.mjs'
import { blockOf } from '../deploy/support/guides.ts'
import { Stage } from './stage.ts'

/** Starts a hub whose queue has a failure task and an expiring task. */
async function prepare(stage: Stage, version: string) {
  const hub = await stage.hub()
  const queue = (await stage.connect()).queue('q')
  await queue.configure({ failureTask: { task: 'alert' } })
  return {
    queue,
    expiring: await queue.add('echo', 'expiring', { expiresInMs: 3_600_000 }),
    async check() {
      const command = blockOf('production', `conclave downgrade ${PREVIOUS_VERSION}`).replace(
        PREVIOUS_VERSION,
        version,
      )
      const script = `unset CONCLAVE_CONNECT; conclave() { node '${stage.bin}' "$@"; }; ${command}`
      const shell = stage.spawn(['sh', '-c', script], { CONCLAVE_OPERATOR: stage.connectString })
      return { code: (await shell.ended).code, text: shell.stdout + shell.stderr }
    },
    async rollBack() {
      await hub.terminate()
      await stage.hub(
        undefined,
        join(await builtRelease(RELEASES[version]), 'packages/conclave/bin/conclave.js'),
      )
    },
  }
}

test(
  'rollback guide - keeps an expiring task and a failure task for the previous release',
  { tags: [releaseTag(PREVIOUS_VERSION)] },
  async () => {
    await using stage = new Stage()
    const guide = await prepare(stage, PREVIOUS_VERSION)
    await guide.queue.add('fail', null, { attempts: 1 })
    expect(await guide.check()).toEqual({ code: 0, text: expect.stringContaining('is ready') })
    await guide.rollBack()
    let alerts = 0
    await guide.queue.work({
      echo: input => input,
      fail: () => Promise.reject(new Error('no')),
      alert: () => ++alerts,
    })
    await guide.queue.drained()
    expect([await guide.expiring.result(), alerts]).toEqual(['expiring', 1])
  },
)

test('rollback guide - stops before 0.5.0 until both are gone', { tags: ['release-0-5-0'] }, async () => {
  await using stage = new Stage()
  const guide = await prepare(stage, '0.5.0')
  const plain = await guide.queue.add('echo', 'plain')
  expect(await guide.check()).toEqual({ code: 1, text: expect.stringContaining('failureTask') })
  await guide.queue.configure({ failureTask: null })
  expect(await guide.check()).toEqual({ code: 1, text: expect.stringContaining('expire') })
  await guide.expiring.cancel()
  await eventually(async () => (await guide.check()).code === 0, { everyMs: 10_000, timeoutMs: 200_000 })
  await guide.rollBack()
  await guide.queue.work({ echo: input => input })
  expect(await plain.result()).toBe('plain')
})
