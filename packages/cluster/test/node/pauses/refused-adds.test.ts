// @module-tag ci

import { expect, test } from 'vitest'
import { MAX_KINDS, MAX_QUEUES } from '../../../src/queues/model/limits.ts'
import { withHub } from '../../support/pauses/hub/hub-world.ts'

const LATER = { delayMs: 86_400_000 }
const LASTING = { code: 'QUEUE_FULL', retryable: false, outcome: 'not-applied' }

test('hub - refuses a further queue or task name at once, and takes the adds behind it', () =>
  withHub(async world => {
    const app = await world.connect('app')
    // A refusal after the wait would never come.
    const patient = (name: string) => app.host.bind(app.cluster.queue(name, { waitMs: Infinity }))
    await Promise.all(Array.from({ length: MAX_QUEUES }, (_, at) => patient(`q${at}`).add('work', 1, LATER)))
    await expect(patient('further').add('work')).rejects.toMatchObject(LASTING)

    const queue = patient('q0')
    const names = Array.from({ length: MAX_KINDS - MAX_QUEUES + 1 }, (_, at) => `task${at}`)
    await expect(queue.addMany(names.map(task => ({ task, input: 1, ...LATER })))).rejects.toMatchObject({
      added: { length: names.length - 1 },
      cause: LASTING,
    })
    const adds = ['further', 'work', 'further'].map(task => queue.add(task, 1, LATER))
    expect(await Promise.allSettled(adds)).toMatchObject([
      { reason: LASTING },
      { status: 'fulfilled' },
      { reason: LASTING },
    ])
  }))

test('hub - an add waits 30 s for room, and longer for a hub that is away', () =>
  withHub(async world => {
    const queue = (await world.connect('app')).queue()
    await queue.configure({ maxBytes: 1 })
    const first = await queue.add('work')
    const stateAfter = (ms: number, adding: Promise<unknown>) =>
      Promise.race([
        adding.then(
          () => 'added',
          ({ code }) => code,
        ),
        world.sleep(ms).then(() => 'waiting'),
      ])
    const refused = queue.add('work')
    expect([await stateAfter(29_000, refused), await stateAfter(2_000, refused)]).toEqual([
      'waiting',
      'QUEUE_FULL',
    ])

    await world.hub.stop()
    const adding = queue.add('work')
    expect(await stateAfter(60_000, adding)).toBe('waiting')
    await world.hub.start()
    expect(await stateAfter(20_000, adding)).toBe('waiting')
    await first.cancel()
    expect(await stateAfter(2_000, adding)).toBe('added')
  }))
