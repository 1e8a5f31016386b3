// The compiler checks this file. Nothing runs it. Only the last two calls have errors, whose messages a test reads.

import {
  batched,
  defineQueue,
  type ClusterClient,
  type DefinedContext,
  type DefinedTask,
  type HandlerContext,
} from '@conclave/cluster'
import { expectTypeOf } from 'vitest'

interface Messages {
  events: { approved: { by: string }; due: Date; poke: void }
  progress: number
}

const handlers = {
  async render(month: string, { progress, waitFor, step }: DefinedContext<Messages>) {
    progress(await step('count', () => 1))
    // @ts-expect-error -- progress is a number
    progress('half')
    // @ts-expect-error -- a misspelt event
    await waitFor('aproved')
    // @ts-expect-error -- a misspelt event
    await waitFor('approved', { event: 'aproved' })
    expectTypeOf(await waitFor('second', { event: 'due' })).toEqualTypeOf<Date>()
    return month + (await waitFor('approved', { timeoutMs: 1 })).by
  },
  remind: ({ at }: { at: Date }, _context: HandlerContext) => at.getTime(),
  tidy: () => true,
}
const REPORTS = defineQueue<typeof handlers, Messages>('reports')

export async function check(cluster: ClusterClient): Promise<void> {
  const queue = cluster.queue(REPORTS)
  await queue.work(handlers)
  await queue.work({ render: async (_month, { waitFor }) => (await waitFor('approved')).by })
  await queue.work({ render: batched((months: readonly string[]) => [...months], { size: 2 }) })
  // @ts-expect-error -- a misspelt event
  await queue.work({ render: (month, { waitFor }) => waitFor('aproved').then(() => month) })
  await queue.add('tidy')
  // @ts-expect-error -- the date would arrive as a string
  await queue.add('remind', { at: new Date() })
  // @ts-expect-error -- the date would arrive as a string
  await queue.addMany([{ task: 'remind', input: { at: new Date() } }])
  await queue.add('remind', { at: new Date() }, { encoding: 'rich' })
  await queue.addMany([{ task: 'remind', input: { at: new Date() } }], { encoding: 'rich' })
  const task = await queue.add('render', 'May', { attempts: 2 })
  await task.send('approved', { by: 'Ada' })
  await task.send('poke')
  await task.send('due', new Date(), { encoding: 'rich' })
  // @ts-expect-error -- the date would arrive as a string
  await task.send('due', new Date())
  // @ts-expect-error -- a wrong payload
  await task.send('approved', 'Ada')
  // @ts-expect-error -- a misspelt event
  await task.send('aproved', { by: 'Ada' })
  await task.runNow()
  await task.change({ input: 'June', priority: 1 })
  await queue.task('a').change({ input: 'June' })
  // @ts-expect-error -- a wrong input
  await task.change({ input: 6 })
  // @ts-expect-error -- a wrong input
  await task.retry({ input: 6 })
  // @ts-expect-error -- the date would arrive as a string
  await queue.task<'remind'>('a').change({ input: { at: new Date() } })
  await queue.task<'remind'>('a').change({ input: { at: new Date() }, encoding: 'rich' })
  await queue.task<'remind', 'rich'>('a').retry({ input: { at: new Date() } })
  expectTypeOf(await task.input()).toEqualTypeOf<string>()
  expectTypeOf(task).toExtend<DefinedTask<string, Messages>>()
  expectTypeOf((await task.info()).progress).toEqualTypeOf<number | undefined>()
  for await (const event of task.events())
    if (event.type === 'progress') expectTypeOf(event.value).toEqualTypeOf<number>()
  for await (const event of queue.events({ progress: true }))
    if (event.type === 'progress') expectTypeOf(event.progress).toEqualTypeOf<number>()
  expectTypeOf(await queue.task('a').result()).toEqualTypeOf<string | number | boolean>()
  expectTypeOf(await queue.task<'render'>('a').result()).toEqualTypeOf<string>()
  await (await cluster.queue(JSON.parse('"untyped"')).add('anything', 1)).send('any event')

  await queue.add('rendr', 'May')
  await cluster.queue<typeof handlers>('reports').add('rendr', 'May')
}
