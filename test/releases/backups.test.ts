// @module-tag release-0-2-0
// @module-tag release-0-3-0
// @module-tag release-0-4-0
// @module-tag release-0-5-0

import { join } from 'node:path'
import { findDamage } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { hubScene } from '../hub/support/scene.ts'
import { mixedCluster, TODAY } from './mixed-cluster.ts'

const LARGE = 'x'.repeat(600_000)
const checkouts = { today: TODAY }

beforeAll(async () => {
  for (const commit of ['3a6d54c', 'a778c4c', '701fe708', 'b0f98af'])
    checkouts[commit] = await builtRelease(commit)
})

/** A new program adds a flow. Resolves to the ids of the flow and of its child. */
async function addFlow(scene, checkout) {
  await using program = await scene.connectWith(checkout)
  const flow = await program.queue('q').add('flow', 3)
  await eventually(async () => (await flow.info()).steps.length === 3)
  return [flow.id, (await flow.info()).steps[1].childId]
}

// The backup does not know the nodes' folder of values, as on another host.
test.each(['3a6d54c', 'a778c4c', '701fe708'])(
  'backup of nodes of %s - has their large values, and they go on with it',
  async commit => {
    await using saved = await mixedCluster()
    await using restored = await mixedCluster()
    await saved.join(checkouts[commit], 'a')
    await using program = await saved.connectWith(checkouts[commit])
    const job = await program.submit('echo', [LARGE])
    await job.results().next()
    const task =
      commit === '3a6d54c' ? undefined : await program.queue('q').add('echo', LARGE, { needs: ['later'] })
    const file = join(saved.folder, 'backup')
    expect(await saved.run('backup', file)).toMatchObject({ code: 0 })

    await restored.cluster.restore(file, { valuesFolder: restored.folder })
    await restored.join(checkouts[commit], 'b', '--labels', 'later')
    await using next = await restored.connectWith(checkouts[commit])
    expect((await (await next.job(job.id)).results().next()).value.value === LARGE).toBe(true)
    expect(task === undefined || (await next.task(task.id).result()) === LARGE).toBe(true)
    expect((await next.submit('echo', [1])).id).not.toBe(job.id)
  },
)

test.each([
  ['a778c4c', 'today'],
  ['a778c4c', '701fe708'],
  ['701fe708', 'today'],
])(
  'restore under %s, from a backup by %s - repeats no id, on the same servers and on new ones',
  async (commit, saver) => {
    const checkout = checkouts[commit]
    await using saved = await mixedCluster()
    await using other = await mixedCluster()
    const node = await saved.join(checkout, 'a')
    const ids = await addFlow(saved, checkout)
    const file = join(saved.folder, 'backup')
    await using backer = await saved.connectWith(checkouts[saver])
    await backer.backup(file)
    ids.push(...(await addFlow(saved, checkout)))

    for (const scene of [saved, other]) {
      await scene.cluster.restore(file, { force: true })
      await node.terminate(60_000)
      await scene.join(checkout, 'b')
      const later = [...(await addFlow(scene, checkout)), ...(await addFlow(scene, checkout))]
      expect(new Set([...ids, ...later]).size).toBe(8)
      const flow = scene.cluster.task(ids[0])
      await flow.send('go', 'on')
      expect(await flow.result()).toEqual([3, 9, 'on'])
      expect(await findDamage(scene.cluster.zk, 'default')).toEqual([])
    }
  },
)

test.each(['701fe708', 'b0f98af'])(
  "a hub's backup of today - %s restores its tasks, and skips its znodes",
  async commit => {
    await using saved = await hubScene()
    await using restored = await mixedCluster()
    const cluster = await saved.connectAs('operate')
    await cluster.zk.create('/app', 'data')
    const { id } = await cluster.queue('q').add('echo', LARGE)
    const file = join(saved.folder, 'backup')
    expect(await cluster.backup(file)).toMatchObject({ znodes: 1 })

    await using old = await restored.connectWith(checkouts[commit])
    await old.restore(file, { valuesFolder: restored.folder })
    await restored.join(checkouts[commit], 'a')
    expect((await old.task(id).result()) === LARGE).toBe(true)
    expect(await old.zk.exists('/app')).toBe(null)
  },
)
