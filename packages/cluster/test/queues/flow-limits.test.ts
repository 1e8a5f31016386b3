// @module-tag ci
// Flows at their limits, and with large values, on whole nodes.

import { expect, test } from 'vitest'
import { RetryLaterError } from '../../src/index.ts'
import { DAY_MS, layout, refusalOf, withApplications } from '../support/applications.ts'
import { MEMORY_URL } from '../support/memory-store.ts'

const LARGE = 'x'.repeat(300_000)

test('large values - of inputs, changes, restarts, steps, children and events outlast the sweeps', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue, cluster, zk } = await connect('app')
    await cluster.store.set(MEMORY_URL)
    await cluster.store.keep({ forMs: 0 })
    await work({
      echo: text => text,
      async flow(input: string, { restart, step, spawn, waitFor }) {
        if (input.endsWith('changed')) return restart(`${LARGE}restarted`)
        const parts = [
          input,
          await step('step', () => `${LARGE}step`),
          await spawn('child', 'echo', `${LARGE}child`),
        ]
        await waitFor('go')
        return [...parts, await waitFor('early')].map(text => text.slice(LARGE.length))
      },
    })
    const task = await queue.add('flow', LARGE, { delayMs: DAY_MS })
    const [replaced] = world.store.values()
    expect((await queue.stats()).bytes).toBeGreaterThan(LARGE.length)
    await task.change({ input: `${LARGE}changed`, delayMs: 0 })
    await world.sleep(2_000)
    await task.send('early', `${LARGE}event`)
    await world.sleep(130_000)
    expect(world.store.values()).not.toContain(replaced)
    expect((await zk.getChildren(layout.queues.producers)).children.join()).not.toContain('input')
    await task.send('go')
    expect(await task.result()).toEqual(['restarted', 'step', 'child', 'event'])
  }))

test.each(['add', 'change'])(
  'large values - the input of %s is uploaded again if its session ends on the way',
  call =>
    withApplications(async ({ connect, world, interrupt }) => {
      const [app, { cluster }] = [await connect('app'), await connect('script')]
      await cluster.store.set(MEMORY_URL)
      await app.work(text => text.length)
      const queue = cluster.queue('q', { waitMs: DAY_MS })
      const first = await queue.add('work', '', { delayMs: DAY_MS })
      void interrupt('script', /^store.put values/, () => world.sleep(20_000))
      const task = await (call === 'add'
        ? queue.add('work', LARGE)
        : first.change({ input: LARGE, delayMs: 0 }).then(() => first))
      expect(await task.result()).toBe(LARGE.length)
      expect(new Set(world.store.values().map(name => name.split('.')[0])).size).toBeGreaterThan(1)
    }),
)

test.each([
  [
    'more than 1000 entries',
    ({ sleep }) => Promise.all(Array.from({ length: 1_001 }, (_, at) => sleep(`${at}`, DAY_MS))),
    /JournalLimitError.*'1000' cannot be recorded: a task has at most 1000/,
  ],
  [
    'more than 512 KiB',
    ({ step }) =>
      Promise.all(
        Array.from({ length: 900 }, (_, at) => step(`${at}`.padEnd(150, '.'), () => 'x'.repeat(500))),
      ),
    /JournalLimitError.*cannot be recorded: the journal of a task has at most 512 KiB/,
  ],
  [
    'a call inside a step',
    ({ step, sleep }) => step('outer', () => sleep('nap', 1)),
    /'nap' is inside the step 'outer'/,
  ],
  [
    'a restart inside a step',
    ({ step, restart }) => step('outer', () => restart(1)),
    /restart is inside the step 'outer'/,
  ],
  [
    'a child with its own order key',
    ({ spawn }) => spawn('child', 'flow', null, { orderKey: 'k' }),
    /UsageError.*neither could ever end/,
  ],
  [
    'a grandchild with its own order key',
    ({ spawn }) => spawn('child', 'relay', null, { attempts: 1 }),
    /neither could ever end/,
  ],
  [
    'a child that is no task',
    ({ spawn }) => spawn('child', String),
    /spawn cannot run the function 'String'/,
  ],
  [
    'a map whose inputs throw',
    ({ map }) =>
      map(
        'parts',
        'any',
        (async function* () {
          yield await Promise.reject(new Error('no inputs'))
        })(),
      )
        .finally(null)
        .finally(String),
    /no inputs/,
  ],
])('flow - fails with the reason for %s', (_, flow, reason) =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('app')
    await work({
      flow: (_input, context) => flow(context),
      relay: (_input, { spawn }) => spawn('child', 'flow', null, { orderKey: 'k' }),
    })
    expect(await refusalOf((await queue.add('flow', null, { attempts: 1, orderKey: 'k' })).result())).toMatch(
      reason,
    )
  }),
)

test('step - can postpone its task without a failure, and a cancellation aborts its signal', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue } = await connect('app')
    const runs: { attempt: number; signal: AbortSignal }[] = []
    const pay = run =>
      runs.push(run) === 1 ? Promise.reject(new RetryLaterError({ delayMs: 500 })) : world.sleep(DAY_MS)
    await work((_, { step }) => step('pay', pay, { timeoutMs: DAY_MS }).catch(() => 'undone'))
    const task = await queue.add('flow', null, { attempts: 1 })
    await world.sleep(3_000)
    await task.cancel()
    await world.sleep(100)
    expect([runs.map(({ attempt }) => attempt), runs[1]!.signal.reason.name]).toEqual([
      [1, 1],
      'TaskAbortedError',
    ])
  }))

test('steps - with more results than a journal holds keep the later ones as large values', () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('app')
    await work(async (_, { step }) => {
      let length = 0
      for (const name of 'abcdefg') length += (await step(name, () => name.repeat(100_000))).length
      return length
    })
    expect(await (await queue.add('flow')).result()).toBe(700_000)
  }))
