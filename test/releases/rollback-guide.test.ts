// test/deploy/production.test.ts follows the same guide with tarballs and systemd's unit.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE, PREVIOUS_VERSION } from '../../scripts/releases.mjs'
import { blockOf } from '../deploy/support/guides.ts'
import { Stage } from '../support/stage.ts'

/** Starts a hub whose queue has a failure task and an expiring task. */
async function prepare(stage: Stage) {
  const hub = await stage.hub()
  const queue = (await stage.connect()).queue('q')
  await queue.configure({ failureTask: { task: 'alert' } })
  return {
    queue,
    expiring: await queue.add('echo', 'expiring', { expiresInMs: 3_600_000 }),
    async check() {
      const command = blockOf('production', `conclave downgrade ${PREVIOUS_VERSION}`)
      const script = `unset CONCLAVE_CONNECT; conclave() { node '${stage.bin}' "$@"; }; ${command}`
      const shell = stage.spawn(['sh', '-c', script], { CONCLAVE_OPERATOR: stage.connectString })
      return { code: (await shell.ended).code, text: shell.stdout + shell.stderr }
    },
    async rollBack() {
      await hub.terminate()
      await stage.hub(
        undefined,
        join(await builtRelease(PREVIOUS_RELEASE), 'packages/conclave/bin/conclave.js'),
      )
    },
  }
}

test(
  'rollback guide - keeps an expiring task and a failure task for the previous release',
  { tags: ['previous-release'] },
  async () => {
    await using stage = new Stage()
    const guide = await prepare(stage)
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
