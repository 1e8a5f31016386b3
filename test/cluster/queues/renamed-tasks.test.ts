import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const CODE = `
export const echo = input => input
export const approve = (_, { waitFor }) => waitFor('go')
export const review = (_, { spawn }) => spawn('approve', approve)
export async function publish(_, { spawn, map }) {
  const done = await spawn('done', echo, 'done')
  const [approved, job] = await Promise.all([spawn('review', review), map('all', echo, [1], { needs: ['new'] })])
  return [done, approved, job.taskCount]
}
`

test('renamed files - parked flows, their children and their jobs go on, also node by node', async () => {
  await using scene = await TaskCluster.start({ tasks: [] })
  await eventually(() => scene.nodes[0]!.role === 'leader')
  const old = await scene.join({ tasks: scene.write('old.mjs', CODE), threads: 1 })
  const queue = scene.cluster.queue('q')
  const [flow, plain] = [await queue.add('publish'), await queue.add('approve')]
  await eventually(async () => (await queue.stats()).parked === 4)
  await scene.join({ tasks: scene.write('new.mjs', CODE), threads: 1, labels: ['new'] })
  await eventually(async () => (await (await queue.add('new#echo', 1)).result()) === 1)

  await plain.send('go', 'plain')
  await eventually(async () => (await plain.info()).state === 'delayed')
  await old.close()
  const { tasks } = await queue.list()
  await scene.cluster.task(tasks.find(({ task }) => task === 'old#approve')!.id).send('go', 'approved')
  expect(await Promise.all([flow.result(), plain.result()])).toEqual([['done', 'approved', 1], 'plain'])
})

test('renamed files - a child does not go to a function of the same name in another file', async () => {
  await using scene = await TaskCluster.start({ tasks: [] })
  await eventually(() => scene.nodes[0]!.role === 'leader')
  const code = `export const send = () => 'mail'\nexport const flow = (_, { spawn }) => spawn('a', 'sms#send')`
  await scene.join({ tasks: scene.write('mail.mjs', code), threads: 1 })
  const queue = scene.cluster.queue('q')
  const flow = await queue.add('flow')
  await eventually(async () => {
    const { tasks } = await queue.stats()
    const runs = tasks.find(({ task }) => task === 'flow')!.runMs.counts.reduce((sum, count) => sum + count)
    return runs > 1
  })
  await scene.join({ tasks: scene.write('sms.mjs', `export const send = () => 'sms'`), threads: 1 })
  expect(await flow.result()).toBe('sms')
})
