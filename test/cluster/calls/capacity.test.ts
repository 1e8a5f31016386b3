import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const CLUSTER = new URL('../../../packages/cluster/dist/bundle.js', import.meta.url).href
const until = (check: () => unknown) => eventually(async () => (await check(), true))
const many = (count: number, task: string) => Array.from({ length: count }, (_, input) => ({ task, input }))

/** `hold` notes its start, and ends when the file `free` exists, or `free-` and its input. */
function heldTasks(scene: TaskCluster): URL {
  return scene.write(
    'held.mjs',
    `import { appendFileSync, existsSync } from 'node:fs'
     import { setTimeout } from 'node:timers/promises'
     const folder = ${JSON.stringify(scene.path(''))}
     export async function hold(input, { signal, queue, workerId }) {
       appendFileSync(folder + '/begun', (queue ?? workerId) + '\\n')
       while (!existsSync(folder + '/free') && !existsSync(folder + '/free-' + input)) await setTimeout(5, 0, { signal })
     }
     export const who = (_, { workerId }) => workerId`,
  )
}

test('capacity - each node that joins adds its slots, also for calls', async () => {
  await using scene = await TaskCluster.start()
  const options = { tasks: heldTasks(scene), threads: 1, workWhileLeading: undefined }
  const leader = await scene.join({ ...options, slots: 5 })
  await until(() => expect(leader.role).toBe('leader'))
  await scene.join({ ...options, slots: 1 })
  await scene.cluster.queue('q').addMany(many(20, 'hold'))
  await until(() => expect(scene.lines('begun')).toHaveLength(6))
  await scene.join({ ...options, slots: 6 })
  await until(() => expect(scene.lines('begun')).toHaveLength(12))
  await until(async () =>
    expect(await Promise.all(many(6, 'who').map(() => scene.cluster.call('who')))).toContain(leader.id),
  )
})

test('capacity - a mail takes one of the next free slots, ahead of the videos that wait', async () => {
  await using scene = await TaskCluster.start()
  await scene.join({ tasks: heldTasks(scene), slots: 4, threads: 1, workWhileLeading: true })
  await scene.cluster.queue('videos').addMany(many(40, 'hold'))
  await until(() => expect(scene.lines('begun')).toHaveLength(4))
  const mail = await scene.cluster.queue('mails').add('hold', 'mail')
  expect((await mail.info()).state).toBe('waiting')
  for (const input of [0, 1]) scene.write(`free-${input}`)
  await until(() => expect(scene.lines('begun')).toHaveLength(6))
  expect(scene.lines('begun').slice(4)).toContain('mails')
})

test.each([undefined, 1])(
  'capacity - opening a resource outlasts a short timeout, with threads: %s',
  async threads => {
    await using scene = await TaskCluster.start()
    const tasks = scene.write(
      'slow.mjs',
      `import { defineResource } from '${CLUSTER}'
     const slow = defineResource({ open: () => new Promise(resolve => setTimeout(resolve, 2_500, 'open')) })
     export const use = () => slow.value`,
    )
    await scene.join({ tasks, threads, workWhileLeading: true })
    expect(await scene.run('use', [1], { timeoutMs: 1_000 })).toMatchObject([{ value: 'open' }])
  },
)

test('capacity - a task module that joins with itself is refused', async () => {
  await using scene = await TaskCluster.start()
  const tasks = scene.write(
    'self.mjs',
    `import { joinCluster } from '${CLUSTER}'
     await joinCluster({ connect: '${scene.connect}', tasks: new URL(import.meta.url) })`,
  )
  await expect(scene.join({ tasks })).rejects.toThrow('a task module starts a node with itself')
})

test('capacity - a node serves only the queues that it has chosen, each with its own slots', async () => {
  await using scene = await TaskCluster.start()
  const tasks = scene.write(
    'chosen.mjs',
    `import { defineMiddleware } from '${CLUSTER}'
     defineMiddleware(async (input, { task }, next) => task + ' ' + (await next()))
     export const hang = (_, { signal }) => new Promise(resolve => (signal.onabort = resolve))
     export const who = (_, { workerId }) => workerId`,
  )
  const node = await scene.join({ tasks, queues: { videos: 1, mails: 2 }, threads: 1 })
  const { cluster } = scene
  const other = await cluster.queue('other').add('who')
  await cluster.queue('videos').addMany(many(3, 'hang'))
  expect(await (await cluster.queue('mails').add('who')).result()).toBe(`who ${node.id}/mails`)
  expect(await scene.run('who', [1])).toMatchObject([{ value: `who ${node.id}` }])
  await until(() =>
    expect(scene.logs).toContainEqual(
      expect.objectContaining({ reason: "no node or worker serves the queue 'other'" }),
    ),
  )
  expect((await other.info()).attempts).toBe(0)
  await expect(scene.join({ queues: { mails: 0 } })).rejects.toThrow("the queue 'mails' has 0 slots")
})
