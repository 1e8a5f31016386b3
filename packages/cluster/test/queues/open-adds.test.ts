import { expect, test } from 'vitest'
import { ConnectedQueue } from '../../src/queues/client/connected-queue.ts'
import { MAX_OPEN_BYTES, MAX_OPEN_TASKS, OpenAdds } from '../../src/queues/client/open-adds.ts'
import { startScene } from '../support/queues/coded-scene.ts'

const OVERLOADED = { code: 'OVERLOADED', outcome: 'not-applied', retryable: true }

test.for([
  ['1000000 tasks', 2 ** 32, (adds: OpenAdds, less: number) => adds.hold(MAX_OPEN_TASKS / 2 - less, 0)],
  ['256 MiB of tasks', 2 ** 29, (adds: OpenAdds, less: number) => adds.hold(1, MAX_OPEN_BYTES / 2 - less)],
  ['1024 MiB of tasks', 2 ** 32, (adds: OpenAdds, less: number) => adds.hold(1, 2 ** 29 - less)],
] as const)('open adds - are refused at %s, and not just below', ([limit, heapBytes, holdHalf]) => {
  const adds = new OpenAdds(heapBytes)
  holdHalf(adds, 0)
  const release = holdHalf(adds, 1)
  adds.assertRoom()
  adds.hold(1, 1)
  expect(() => adds.assertRoom()).toThrow(`${limit} and events already wait in this process`)
  release()
  adds.assertRoom()
})

test('open adds - one call of any size leaves room for others', () => {
  const adds = new OpenAdds()
  adds.hold(10 * MAX_OPEN_TASKS, 10 * MAX_OPEN_BYTES)
  expect(() => adds.assertRoom()).not.toThrow()
})

test('open adds - each kind of call counts until it ends, however it ends', async () => {
  await using scene = await startScene()
  const { producer, queue, does } = scene
  const { connection } = producer
  await scene.start()
  const task = await does(queue.add('work', { timeoutMs: 3_600_000 }))
  const validate = async (value: unknown) => (value === 'bad' ? { issues: [{ message: 'no' }] } : { value })
  const schemas = { work: { '~standard': { version: 1, vendor: 'test', validate } } } as const
  const checked = new ConnectedQueue(connection, 'q', { schemas }, undefined!)
  const full = producer.queue('full', 500)
  await does(full.configure({ maxBytes: 1, isPaused: true }).then(() => full.add('work')))
  connection.openAdds.hold(MAX_OPEN_TASKS / 2, 0)
  connection.openAdds.hold(MAX_OPEN_TASKS / 2 - 1, 0)
  const abort = (add: (signal: AbortSignal) => Promise<unknown>) => {
    const controller = new AbortController()
    const adding = add(controller.signal)
    controller.abort()
    return adding
  }
  const calls = [
    () => queue.add('work'),
    () => queue.addMany([{ task: 'work' }, { task: 'work' }]),
    () => task.send('other'),
    () => checked.add('work', {}),
    () => checked.add('work', 'bad'),
    () => full.add('work'),
    () => full.addMany([{ task: 'work' }]),
    () => abort(signal => queue.addMany([{ task: 'work' }], { signal })),
  ]
  for (const call of calls) {
    const open = call().catch(({ code }) => code)
    const further = [queue.add('work'), queue.addMany([{ task: 'work' }]), task.send('other'), queue.resume()]
    expect(await does(Promise.allSettled(further))).toMatchObject([
      ...Array(3).fill({ reason: OVERLOADED }),
      { status: 'fulfilled' },
    ])
    expect(await does(open)).not.toBe('OVERLOADED')
  }
  await expect(does(abort(signal => queue.add('work', null, { signal })))).rejects.toMatchObject({
    code: 'ABORTED',
  })
  expect(await does(Promise.allSettled([queue.add('work'), queue.add('work')]))).toMatchObject([
    { status: 'fulfilled' },
    { reason: OVERLOADED },
  ])
})
