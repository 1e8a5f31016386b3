import { expect, test } from 'vitest'
import { refusalOf, withApplications } from '../support/applications.ts'

test('list - skips its offset, in both orders and across states', () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('a')
    await work({ other: String })
    const tasks = await queue.addMany(Array.from({ length: 1_003 }, (_, input) => ({ task: 'run', input })))
    await tasks[1]!.cancel()
    const inputsOf = async options =>
      (await queue.list({ limit: 2, ...options })).tasks.map(({ input }) => input)
    expect(await inputsOf({ offset: '1' })).toEqual([2, 3])
    expect(await inputsOf({ offset: 2, state: ['waiting', 'cancelled'] })).toEqual([2, 3])
    expect(await inputsOf({ offset: 1, order: 'newest' })).toEqual([1_001, 1_000])
    expect(await inputsOf({ offset: 1_001 })).toEqual([1_002])
    expect(await inputsOf({ offset: 1_002 })).toEqual([])
  }))

test('options - each method refuses an unknown option, and a context is no mistake', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue, cluster } = await connect('a')
    const worker = await work({
      run: (_, context) =>
        context.step('ask', own => Promise.all([queue.stats(context), queue.stats(own)]).then(() => 1), {
          attempts: 1,
        }),
      plain: String,
    })
    const [task, job] = [await queue.add('run'), await cluster.submit('plain', [1])]
    expect(await task.result()).toBe(1)

    const methods: [object, string, ...unknown[]][] = [
      [
        queue,
        'stats list count failureGroups backlogByKey events failures retryDead discardDead drained endWaits empty',
      ],
      [queue, 'configure cancelAll retryAll discardAll runAllNow removeAll', {}],
      [queue, 'addMany', []],
      [task, 'result info events cancel retry discard runNow input remove'],
      [task, 'change', { priority: 1 }],
      [task, 'send', 'event', 1],
      [cluster.queues, 'exist list tasks count failures'],
      [cluster.queues, 'findByKey', 'k'],
      [job, 'results outcomes events'],
      [worker, 'close'],
    ]
    let count = 0
    for (const [target, names, ...first] of methods)
      for (const name of names.split(' ')) {
        const [unknown, aborter] = [`zzz${++count}`, new AbortController()]
        const call = async () => {
          const returned = target[name](...first, { signal: aborter.signal, [unknown]: 1 })
          await (returned.next?.() ?? returned)
        }
        const refusal = refusalOf(call())
        await world.sleep(100)
        aborter.abort()
        expect(await refusal, name).toContain(`has no option '${unknown}'`)
      }

    expect(await refusalOf(queue.list({ limit: 1, skip: 1 } as never))).toContain("list has no option 'skip'")
    expect(await refusalOf(queue.list({ offset: -1 }))).toContain('offset is -1')
    expect(await refusalOf(cluster.schedules.list('nightly' as never))).toContain('must be an object')
    const { signal } = new AbortController()
    for (const holder of [{ signal, fencingToken: 1n }, new AbortController()])
      expect(await cluster.schedules.list(holder as never)).toEqual([])
    for (const argument of ['SIGTERM', 255]) await worker.close(argument as never)
    expect(await refusalOf(worker.close(256 as never))).toContain('write close({ timeoutMs: 256 })')
  }))
