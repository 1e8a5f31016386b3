import { deferred, nodeClock } from '@conclave/core'
import { expect, test } from 'vitest'
import { resolveConnection } from '../../packages/cluster/dist/connect/options.js'
import { HubConnection } from '../../packages/cluster/dist/hub/application/hub-connection.js'
import { Link } from '../../packages/cluster/dist/base/link/link.js'
import { MALFORMED_ADD } from '../../packages/cluster/dist/queues/model/limits.js'
import { parseTaskId } from '../../packages/cluster/dist/base/tasks/task-id.js'
import { hubScene } from './support/scene.ts'

const KIND = { queue: 'mails', task: 'send', attempts: 1 }

/** Yields the value with one odd part at a time. */
function* mutantsOf(value) {
  if (typeof value !== 'object' || value === null) return
  for (const key of Object.keys(value))
    for (const odd of [undefined, null, -1, { toString: 1 }, ...mutantsOf(value[key])])
      yield Object.assign(structuredClone(value), { [key]: odd })
}

/** A client that checks nothing itself. */
async function rawClient(scene, scope: string, queues?: string[]) {
  const connect = await scene.hub.addSecret({ name: scope, scope, queues })
  const hub = await HubConnection.open(resolveConnection({ connect }))
  return {
    register: async (ids: number) => (await hub.requests.ask('queues.register', [ids])).producer,
    ask: (name, args) => hub.requests.ask(name, args),
    /** Resolves to the type of the answer, or to `closed`. */
    send(message: object, lines?: string[]) {
      const answer = deferred<string>()
      const link = new Link(hub.dialer.open('link'), nodeClock, {
        onConnect: () => link.send({ type: 'use', service: 'queues' }),
        onMessage: header => {
          const { type } = header as { type: string }
          if (type === 'ready') link.send(message, lines)
          else
            answer.resolve(
              header.notes?.[0]?.[2] === MALFORMED_ADD || header.notes?.[0]?.[1] === 'refused'
                ? 'refused'
                : type,
            )
        },
        onClose: () => answer.resolve('closed'),
      })
      link.start()
      return answer.promise.finally(() => link.destroy())
    },
    [Symbol.asyncDispose]: () => hub.close(),
  }
}

test('hub - the scope add uses only its own producer and its own ids, and adds only valid tasks', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  await queue.add('send')
  await using shop = await rawClient(scene, 'add', ['mails'])
  await using other = await rawClient(scene, 'work')
  const [own, foreign] = [await shop.register(2), await other.register(2)]
  const add = ({ line = '1', ...changes }) => {
    const frame = { producer: own, number: 1, firstId: own, kinds: [KIND], items: [0], ...changes }
    return shop.send(
      { type: 'frame', frame },
      frame.items.map(() => line),
    )
  }
  const referring = (owner, more = {}) => ({
    items: [[0, { inputOwner: owner }]],
    line: ` ${JSON.stringify({ owner, hash: 'a'.repeat(64), bytes: 1, places: [], ...more })}`,
  })
  const cases = [
    ['forgotten', { producer: foreign, firstId: foreign, number: 1_000 }],
    ['forgotten', { firstId: own - 1 }],
    ['forgotten', { firstId: own + 2 }],
    ['forgotten', referring('queues/input-unknown')],
    ['refused', referring('queues/input-unknown', { bytes: -1 })],
    ['closed', referring(String(own))],
    ['refused', { line: ' {' }],
    ['closed', { line: '{' }],
    ['closed', { line: `"${'x'.repeat(200_000)}"`, items: [0, 0] }],
    ['closed', { firstId: own + 0.5 }],
    ['refused', { items: [1] }],
    ['closed', { items: [{ type: 'cancel', id: foreign }] }],
    ['refused', { items: [[0, { orderKey: {} }]] }],
    ['refused', { items: [[0, { atMs: 1e300 }]] }],
    ['refused', { items: [[0, { expiresAtMs: 'soon' }]] }],
    ['refused', { kinds: [{ ...KIND, isMixed: true }] }],
    ['refused', { kinds: [{ ...KIND, task: 7 }] }],
    ['added', {}],
    ['added', {}],
    ['forgotten', { number: 2 }],
    ['added', { number: 2, firstId: own + 1 }],
  ] as const
  for (const [at, [answer, changes]] of cases.entries()) expect(await add(changes), `case ${at}`).toBe(answer)
  expect(await queue.count()).toBe(3)
})

test('hub - the scope add has all options and sizes, also after a restart', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connectAs('add', ['mails'])).queue('mails')
  const run = {
    priority: -1,
    timeoutMs: 1,
    needs: ['gpu'],
    backoff: { delayMs: 1, jitter: false },
    maxLosses: 1,
    expiresInMs: 1e9,
    expiresAt: new Date('2999-01-31'),
  }
  await queue.add('send', new Map(), { ...run, encoding: 'rich', id: 'own', at: new Date(0), key: 'k' })
  await queue.add('send', undefined, { delayMs: 1, dedupKey: 'd', dedupMs: 1, orderKey: 'o' })
  await scene.hub.close()
  await scene.start()
  for (const bytes of [2 ** 18, 2 ** 18 + 1])
    await queue.add('send', 'x'.repeat(bytes - 2), { debounceKey: `${bytes}` })
  await queue.addMany(Array.from({ length: 5_000 }, (_, input) => ({ task: 'send', input })))
  expect(await (await scene.connect()).queue('mails').count()).toBe(5_004)
})

test('hub - no malformed change of the scope work ends the term of the leader, or damages its log', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  const id = parseTaskId((await queue.add('send', 1, { delayMs: 1e6 })).id)
  await using app = await rawClient(scene, 'work')
  const producer = await app.register(1_000)
  const selection = { queue: 'mails', filter: {}, action: 'runNow' }
  const requests = [
    { type: 'change', verb: 'change', id, token: 't', changes: { priority: 1 } },
    {
      type: 'apply',
      ...selection,
      targets: [[id, 1]],
      cancelledChildren: [id],
      spread: { firstMs: 0, stepMs: 0 },
    },
    { type: 'selectShelves', ...selection },
    { type: 'discardShelves', queue: 'mails', targets: [] },
    { type: 'removeOutcomes', queue: 'mails', filter: { state: 'failed' }, from: {} },
    { type: 'unusedOwners', owners: [] },
  ]
  const items = [[0, { key: 'k' }], { type: 'configure', queue: 'other', changes: { rateLimit: null } }]
  let number = 0
  for (const request of requests) {
    expect(await app.send({ type: 'request', number, request })).toBe('answer')
    for (const each of mutantsOf(request))
      expect(await app.send({ type: 'request', number, request: each }), JSON.stringify(each)).not.toBe(
        'deposed',
      )
  }
  for (const item of items)
    for (const parts of mutantsOf({ kinds: [{ ...KIND, queue: 'other' }], items: [item] })) {
      const frame = { producer, number: ++number, firstId: producer + number, ...parts }
      expect(await app.send({ type: 'frame', frame }, ['1']), JSON.stringify(parts)).not.toBe('deposed')
    }
  await expect(app.ask('job.submit', [null, {}])).rejects.toMatchObject({ code: 'USAGE' })
  await scene.hub.close()
  await scene.start()
  expect(await queue.count()).toBe(1)
  expect(scene.log.filter(({ level }) => level === 'error')).toEqual([])
  expect(scene.log).toContainEqual(
    expect.objectContaining({ secret: 'work', reason: 'a malformed message of the type "apply"' }),
  )
})

test('hub - takes odd but valid arguments, and a malformed add fails alone and at once', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  const getters = fields =>
    Object.create(
      Object.defineProperties(
        {},
        Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, { get: () => value }])),
      ),
    )
  await expect(queue.configure({ rateLimit: getters({ max: 1, durationMs: 1 }) })).rejects.toThrow(
    'malformed',
  )
  const adds = [{ backoff: getters({ delayMs: 10 }) }, { needs: Object.assign([], { 1: 'gpu' }) }, {}]
  const outcomes = await Promise.all(
    adds.map(options =>
      queue.add('send', 1, options).then(
        () => 'added',
        error => error.code,
      ),
    ),
  )
  expect(outcomes).toEqual(['added', 'USAGE', 'added'])
  expect(await queue.cancelAll({ since: new Date(-1) })).toBe(2)
})

test('hub - no malformed request of the scope read hangs, or ends the term of the leader', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  await (await queue.add('send')).cancel()
  await queue.add('send')
  await using reader = await rawClient(scene, 'read')
  const types =
    'stats inspect resolve list listEnded search count failureGroups backlogByKey findByKey select'
  for (const type of types.split(' '))
    for (const field of ['queue', 'id', 'address', 'limit', 'after', 'filter'])
      for (const odd of [undefined, null, -1, '(', { toString: 1, error: 1, state: 1 }]) {
        const request = { type, queue: 'mails', limit: 1, filter: {}, [field]: odd }
        expect(await reader.send({ type: 'request', number: 1, request }), JSON.stringify(request)).not.toBe(
          'deposed',
        )
      }
  for (const type of ['watch', 'unwatch', 'follow'])
    expect(await reader.send({ type, afterInbox: true, ids: 1, queues: 1 })).toBe('closed')
  expect(await queue.count()).toBe(1)
  expect(scene.log.filter(({ level }) => level === 'error')).toEqual([])
})
