import { readdirSync } from 'node:fs'
import { joinCluster } from '@conclave/cluster'
import { deferred, nodePlatform } from '@conclave/core'
import { leakGuard } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FAULTY_TASKS, TaskCluster } from '../support/task-cluster.ts'

/** A platform that calls `onStep` before it writes to the servers or listens, and after each call of the disk. */
function watchSteps(onStep) {
  const { network } = nodePlatform
  const disk = new Proxy(nodePlatform.disk, {
    get:
      (target, name) =>
      (...args) =>
        target[name](...args).finally(onStep),
  })
  const connect = endpoint => {
    const connection = network.connect(endpoint)
    const write = connection.write.bind(connection)
    return Object.assign(connection, { write: bytes => (onStep(), write(bytes)) })
  }
  const keyedNetwork = keys => {
    const links = nodePlatform.keyedNetwork(keys)
    return { ...links, listen: (...args) => (onStep(), links.listen(...args)) }
  }
  return { ...nodePlatform, disk, keyedNetwork, network: { ...network, connect } }
}

/** Closes a new node at this step after the join. Resolves to its warnings, or to `undefined` if it serves before that step. */
async function closeAt(scene: TaskCluster, step: number) {
  const warnings: unknown[] = []
  const isDue = deferred<boolean>()
  let steps: number | undefined
  const node = await joinCluster({
    connect: scene.connect,
    tasks: FAULTY_TASKS,
    slots: 1,
    valuesFolder: scene.path('values'),
    store: scene.path('store'),
    platform: watchSteps(() => steps !== undefined && ++steps === step && isDue.resolve(true)),
    logger: {
      log: (level, message, fields) =>
        void (['warn', 'error'].includes(level) && warnings.push({ message, ...fields })),
    },
  })
  steps = 0
  const asking = new AbortController()
  const serves = scene.cluster.queue('idle').stats({ signal: asking.signal })
  const isEarly = step === 0 || (await Promise.race([isDue.promise, serves.then(() => false)]))
  asking.abort()
  await Promise.all([node.close(), serves.catch(() => {})])
  return isEarly ? warnings : undefined
}

test('a node that closes at any step on its way to leading - warns of nothing', async () => {
  await using scene = await TaskCluster.start()
  let step = 0
  for (let warnings; (warnings = await closeAt(scene, step)) !== undefined; step++)
    expect.soft(warnings, `at step ${step}`).toEqual([])
  expect(step).toBeGreaterThan(5)
})

test('a join that is aborted at any step - leaves no probe and no open port', async () => {
  await using scene = await TaskCluster.start()
  const assertClean = leakGuard()
  const valuesFolder = scene.path('values')
  for (let step = 1; scene.nodes.length === 0; step++) {
    const aborting = new AbortController()
    const { signal } = aborting
    let steps = 0
    const platform = watchSteps(() => ++steps === step && aborting.abort())
    await scene.join({ valuesFolder, platform, signal }).catch(error => expect(error).toBe(signal.reason))
    // A program may exit at this point.
    expect.soft(readdirSync(valuesFolder).join(), `at step ${step}`).not.toContain('probe')
  }
  await scene.nodes[0]!.close()
  await assertClean()
})
