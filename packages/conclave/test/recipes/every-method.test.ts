// @module-tag ci

import { describe, expect, test } from 'vitest'
import { DISCOVERY_ROWS } from './discovery-rows.ts'
import { RECIPE_ROWS } from './recipe-rows.ts'
import { Scene } from './scene.ts'

/** A call whose limit has fired may wait one second for a silent server. */
const PROMPT_MS = 1_100
const ROUND_TRIP_MS = 2

describe.for(Object.entries({ ...RECIPE_ROWS, ...DISCOVERY_ROWS }))('%s', ([, row]) => {
  const aborted = row.limits === 'signal' ? 'ok' : 'ABORTED'

  test('before the first session - waits for it', async () => {
    await using scene = await Scene.start(row, { hasServer: false })
    scene.call()
    await scene.pass(200)
    scene.heal()
    expect(await scene.outcomesWithin(5_000)).toEqual(['ok'])
  })

  test('after an expiry - uses the next session', async () => {
    await using scene = await Scene.start(row)
    scene.zk.on('state', ({ state }) => state === 'connecting' && scene.call())
    scene.simulated.server.expireSession(scene.zk.session.sessionId)
    await scene.pass(200)
    expect(await scene.outcomesWithin(5_000)).toEqual([row.afterExpiry ?? 'ok'])
  })

  test('five times at once - no call disturbs another', async () => {
    await using scene = await Scene.start(row)
    for (let i = 0; i < 5; i++) scene.call()
    expect((await scene.outcomesWithin(5_000)).sort()).toEqual(
      ['ok', ...Array<string>(4).fill(row.others ?? 'ok')].sort(),
    )
  })

  test.for(['before', 'after', 'without a server before'])(
    '%s the close of the client - both end',
    async when => {
      await using scene = await Scene.start(row)
      if (when.startsWith('without')) scene.killServer()
      if (when !== 'after') scene.call()
      void scene.zk.close()
      if (when === 'after') scene.call()
      await scene.pass(5_000)
      expect(scene.zk.state).toBe('closed')
      expect(scene.outcomes[0]).toMatch(
        row.skips ? /^(ok|false)$/ : /^(ok|CLIENT_CLOSED|CLOSED|LEASE_ENDED|CONNECTION_LOSS)$/,
      )
    },
  )

  if (row.limits === 'none') {
    test('without a server - ends by itself', async () => {
      await using scene = await Scene.start(row)
      scene.killServer()
      scene.call()
      expect((await scene.outcomesWithin(20_000))[0]).toMatch(
        row.skips ? /^false$/ : /^(ok|CONNECTION_LOSS)$/,
      )
    })
    return
  }

  test('aborted beforehand - creates nothing', async () => {
    await using scene = await Scene.start(row)
    const before = await scene.ephemerals()
    scene.call({ signal: AbortSignal.abort() })
    expect(await scene.outcomesWithin(0)).toEqual([aborted])
    expect(before).toEqual(expect.arrayContaining(await scene.ephemerals()))
  })

  test('without a server - ends at its timeout, or at the close of its recipe', async () => {
    for (const end of ['limit', 'close']) {
      await using scene = await Scene.start(row)
      scene.killServer()
      await scene.pass(0)
      const controller = new AbortController()
      scene.call(
        end === 'limit' && row.limits === undefined ? { timeoutMs: 100 } : { signal: controller.signal },
      )
      expect(await scene.outcomesWithin(99)).toEqual(['pending'])
      if (end === 'limit') {
        controller.abort()
        expect(await scene.outcomesWithin(2)).toEqual([row.limits === 'signal' ? 'ok' : 'TIMEOUT'])
        if (scene.owned.length === 0) return
      } else {
        for (const recipe of scene.owned) void recipe.close()
        expect(await scene.outcomesWithin(3_100)).toEqual([row.atClose ?? 'CLOSED'])
      }
    }
  })

  test('the server falls silent after any request - an abort ends the call, and the clean-up follows', async () => {
    for (let requests = 0; ; requests++) {
      await using scene = await Scene.start(row)
      const before = await scene.ephemerals()
      const controller = new AbortController()
      scene.process.delay(ROUND_TRIP_MS, 'in')
      scene.call({ signal: controller.signal })
      await scene.pass(requests * ROUND_TRIP_MS)
      if (!scene.isPending) return
      scene.process.hold()
      controller.abort()
      // The call may have lacked only its bookkeeping.
      expect([aborted, 'ok'], `after ${requests} requests`).toContain(
        (await scene.outcomesWithin(PROMPT_MS))[0],
      )
      scene.heal()
      await scene.pass(200)
      expect(before, `after ${requests} requests`).toEqual(expect.arrayContaining(await scene.ephemerals()))
    }
  })
})
