import { joinCluster } from '@conclave/cluster'
import { deferred, nodePlatform } from '@conclave/core'
import { expect, test } from 'vitest'
import { FAULTY_TASKS, TaskCluster } from './support/task-cluster.ts'

/** A platform that calls `onWrite` before each write to the servers. */
function watchWrites(onWrite) {
  const { network } = nodePlatform
  const connect = endpoint => {
    const connection = network.connect(endpoint)
    const write = connection.write.bind(connection)
    return Object.assign(connection, { write: bytes => (onWrite(), write(bytes)) })
  }
  return { ...nodePlatform, network: { ...network, connect } }
}

/** Closes a new node at its write number `step` after the join. Resolves to its warnings, or to `undefined` if it serves before that write. */
async function closeAt(scene: TaskCluster, step: number) {
  const warnings: unknown[] = []
  const isDue = deferred<boolean>()
  let writes: number | undefined
  const node = await joinCluster({
    connect: scene.connect,
    tasks: FAULTY_TASKS,
    slots: 1,
    valuesFolder: scene.path('values'),
    store: scene.path('store'),
    platform: watchWrites(() => writes !== undefined && ++writes === step && isDue.resolve(true)),
    logger: {
      log: (level, message, fields) =>
        void (['warn', 'error'].includes(level) && warnings.push({ message, ...fields })),
    },
  })
  writes = 0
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
    expect.soft(warnings, `at write ${step}`).toEqual([])
  expect(step).toBeGreaterThan(5)
})
