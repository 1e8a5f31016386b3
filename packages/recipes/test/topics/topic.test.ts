import { ZooKeeper } from '@conclave/client'
import { deferred, sleep } from '@conclave/core'
import { listTopics, readTopicLag, removeTopic, Topic } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'

const CI = { tags: ['ci'], timeout: 120_000 }
const LARGEST = 'x'.repeat(65_534)
const range = (length: number) => Array.from({ length }, (_, i) => i)
let simulated: SimulatedServer
let clients: ZooKeeper[]
let warnings: string[]

beforeEach(async () => {
  ;[simulated, clients, warnings] = [await SimulatedServer.start(), [], []]
})
afterEach(async () => {
  await run(Promise.all(clients.map(zk => zk.close())))
  await simulated.close()
})

/** Takes many steps, because each step allows only a few round trips. */
async function pass(ms = 100) {
  for (const _ of range(50)) await simulated.clock.advance(ms / 50)
}

/** Lets virtual time pass until the promise has settled. */
async function run(promise) {
  const state = { isSettled: false }
  void Promise.allSettled([promise]).then(() => (state.isSettled = true))
  for (await simulated.clock.advance(0); !state.isSettled;) await simulated.clock.advance(20)
  return promise
}

async function connect({ hooks, schema } = {}) {
  const process = simulated.process(hooks)
  const logger = { log: (level, message) => level === 'warn' && warnings.push(message) }
  const zk = await ZooKeeper.connect(simulated.connectString, { platform: process.platform, logger })
  clients.push(zk)
  return { zk, process, topic: new Topic(zk, 'news', { schema }) }
}

async function follow(topic, handler = (_message): unknown => undefined, options = {}) {
  const [seen, lives] = [[], []]
  const subscription = await topic.subscribe(message => (seen.push(message), handler(message)), {
    onMissed: ({ reason }) => seen.push(`!${reason}`),
    onLive: isLive => lives.push(isLive),
    ...options,
  })
  return { seen, lives, subscription }
}

async function flood(topic, count, message = LARGEST) {
  for (const _ of range(count)) await run(topic.publish(message))
}

async function storedBytes(zk, root) {
  let bytes = 0
  for await (const { path } of zk.walk(root)) bytes += (await zk.exists(path)).dataLength
  return bytes
}

test('topic - all subscribers get the later messages in one order', async () => {
  const [a, b] = [await connect(), await connect()]
  await a.topic.publish('earlier')
  const [first, second] = [await follow(a.topic), await follow(b.topic)]
  await Promise.all(range(100).map(i => new Topic([a, b][i % 2].zk, 'news').publish(i)))
  await pass()
  expect(first.seen).toEqual(second.seen)
  expect(first.seen.toSorted((x, y) => (x % 2) - (y % 2))).toEqual(
    range(100).sort((x, y) => (x % 2) - (y % 2)),
  )
})

test('topic - carries each size up to its limit', async () => {
  const { topic } = await connect()
  const { seen } = await follow(topic)
  const messages = [
    null,
    { large: 'a', bytes: 1 },
    'x'.repeat(2_044),
    'x'.repeat(2_045),
    LARGEST,
    'März \ud800',
  ]
  for (const message of messages) await run(topic.publish(message))
  await expect(topic.publish(`${LARGEST.slice(1)}ä`)).rejects.toThrow(
    'has 65537 bytes, and the limit is 65536',
  )
  await pass()
  expect(seen).toEqual(messages)
})

test.each([
  [undefined, 'it is undefined'],
  [{ id: 1n }, "'id' has the type BigInt"],
  [{ price: NaN }, "'price' is NaN"],
  [new Map(), 'it has the type Map'],
  [[undefined], "'0' has the type Undefined"],
  [{ run() {} }, "'run' has the type Function"],
  [{ photo: Buffer.alloc(1) }, "'photo' has the type Uint8Array"],
])('topic - refuses %o at once, even without a server', async (message, reason) => {
  const { topic, process } = await connect()
  process.hold()
  await expect(topic.publish(message)).rejects.toThrow(`topic 'news': the message is not JSON: ${reason}`)
  process.heal()
})

test('topic - refuses wrong names and options', async () => {
  const { zk, topic } = await connect()
  for (const name of ['', 'a/b', 'news.*', '..', 'x'.repeat(101), 7])
    expect(() => new Topic(zk, name)).toThrow('not a valid topic name')
  await new Topic(zk, 'x'.repeat(100)).publish(1)
  expect(() => new Topic(zk, 'news', { schema: {} })).toThrow('Standard Schema')
  await expect(topic.subscribe(() => {})).rejects.toThrow('needs the option onMissed')
  for (const maxLagMs of [0, -1, NaN, '5', null])
    await expect(follow(topic, undefined, { maxLagMs })).rejects.toThrow('maxLagMs must be a number')
  await expect(topic.publish(1, { timeout: 5 })).rejects.toThrow("use 'timeoutMs'")
})

test('topic - an invalid message and a failing handler end no subscription', async () => {
  const [typed, untyped] = [await connect({ schema: z.string().transform(Number) }), await connect()]
  const { seen } = await follow(typed.topic, async number => expect(number).not.toBe(2))
  const fail = () => Promise.reject(new Error('broken'))
  const broken = await untyped.topic.subscribe(fail, { onMissed: fail })
  await expect(typed.topic.publish(1)).rejects.toMatchObject({ code: 'MESSAGE_INVALID' })
  for (const message of [1, '2', '3']) await untyped.topic.publish(message)
  await pass()
  expect([seen, broken.isLive]).toEqual([['!invalid', 2, '!invalid', 3], true])
  expect(warnings).toHaveLength(3)
})

test('topic - an async schema keeps the order of the calls', async () => {
  const slow = deferred()
  const { topic } = await connect({
    schema: z.number().refine(async n => (n < 3 && (await slow.promise), n !== 2)),
  })
  const { seen } = await follow(topic)
  const results = Promise.allSettled([1, 2, 3].map(n => topic.publish(n)))
  await pass()
  slow.resolve()
  await results
  await pass()
  expect(seen).toEqual([1, 3])
})

test.each(['onRequest', 'onReply'])('topic - delivers once after a cut in %s', async hook => {
  let cuts = 0
  const { topic } = await connect({
    hooks: { [hook]: ({ operation }) => (operation === 'multi' && cuts-- > 0 ? 'cut' : 'pass') },
  })
  const { seen } = await follow(topic)
  await topic.publish(1)
  cuts = 2
  await run(topic.publish(2))
  await run(topic.publish(3))
  await pass(5_000)
  expect(seen).toEqual([1, 2, 3])
})

test('topic - a subscriber catches up after its session has expired, and a timed-out message stays unsent', async () => {
  const [a, b] = [await connect(), await connect()]
  const { seen, lives } = await follow(a.topic)
  await a.topic.publish(1)
  await pass()
  a.process.hold()
  await pass(15_000)
  const late = a.topic.publish('late').catch(error => error)
  await pass(30_000)
  expect(await late).toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
  for (const message of [2, 3]) await b.topic.publish(message)
  a.process.heal()
  await run(a.topic.publish(4))
  await pass(10_000)
  expect([seen, lives]).toEqual([
    [1, 2, 3, 4],
    [false, true],
  ])
  expect(await listTopics(b.zk)).toMatchObject([{ subscribers: 1 }])
})

test.each([
  [63, LARGEST, false],
  [64, LARGEST, true],
  [4_096, 'small', false],
  [4_128, 'small', true],
])(
  'topic - a stalled handler holds up nobody, and %i batches are kept or reported',
  CI,
  async (count, message, isBehind) => {
    const [{ topic }, stall] = [await connect(), deferred()]
    const [slow, fast] = [await follow(topic, () => stall.promise), await follow(topic)]
    await topic.publish('first')
    await pass()
    await flood(topic, count, message)
    await pass()
    stall.resolve()
    await pass()
    await run(topic.publish('last'))
    await pass()
    expect(fast.seen).toHaveLength(count + 2)
    expect(slow.seen).toEqual(isBehind ? ['first', '!behind', 'last'] : fast.seen)
  },
)

test('topic - bounds its pending messages', CI, async () => {
  const { topic } = await connect()
  const pending = Promise.all(range(64).map(() => topic.publish(LARGEST)))
  await expect(topic.publish(1)).rejects.toMatchObject({ code: 'TOPIC_OVERLOADED', retryable: true })
  await run(pending)
  await run(topic.publish(1))
})

test('topic - the total limit trims the largest topics', CI, async () => {
  const { zk, topic } = await connect()
  await flood(topic, 10)
  const before = await storedBytes(zk, '/topics/news/large')
  for (const i of range(10)) await flood(new Topic(zk, `large-${i}`), 70)
  await pass()
  expect(await storedBytes(zk, '/topics')).toSatisfy(bytes => bytes > 28 << 20 && bytes < 32 << 20)
  expect(await storedBytes(zk, '/topics/large-0')).toBeLessThan(3 << 20)
  expect(await storedBytes(zk, '/topics/news/large')).toBe(before)
})

test('topic - publishers that die after one message stay within the limit', CI, async () => {
  for (const _ of range(80)) {
    const { zk, topic } = await connect()
    await topic.publish(LARGEST)
    await zk.detach()
  }
  expect(await storedBytes((await connect()).zk, '/topics')).toBeLessThan(4.25 * 2 ** 20)
})

test('topic - only 64 exist, also if clients race for the last one', CI, async () => {
  const [{ zk, topic }, ...racers] = await Promise.all(range(4).map(() => connect()))
  for (const i of range(63)) await new Topic(zk, `topic-${i}`).publish(1)
  const results = await Promise.allSettled(
    racers.map((each, i) => new Topic(each.zk, `last-${i}`).publish(1)),
  )
  expect(results.flatMap(({ reason }) => reason?.code ?? [])).toEqual(['TOO_MANY_TOPICS', 'TOO_MANY_TOPICS'])
  await expect(follow(topic)).rejects.toThrow('already have 64 topics')
  expect(await listTopics(zk)).toHaveLength(64)
  await removeTopic(zk, 'topic-0')
  await topic.publish(1)
})

test("topic - leaves other programs' znodes and newer formats alone", async () => {
  const { zk, topic } = await connect()
  await zk.ensurePath('/topics/theirs/log/b-0000000000')
  await zk.ensurePath('/topics/newer')
  await zk.create('/topics/newer/_topic', '{"format":2}')
  await topic.publish(1)
  await zk.create('/topics/news/log/notes')
  const [other, before] = [await connect(), await storedBytes(zk, '/topics')]
  for (const [name, code] of [
    ['theirs', 'NOT_A_TOPIC'],
    ['news', 'NOT_A_TOPIC'],
    ['newer', 'NEWER_FORMAT'],
  ])
    for (const use of [each => each.publish(1), follow, () => removeTopic(zk, name)])
      await expect(use(new Topic(other.zk, name))).rejects.toMatchObject({ code })
  expect(await storedBytes(zk, '/topics')).toBe(before)
  expect(await zk.exists('/topics/theirs/log/b-0000000000')).not.toBeNull()
  expect(await listTopics(zk)).toMatchObject([{ name: 'news' }])
})

test.each([
  ['its removal', zk => removeTopic(zk, 'news')],
  ['deleteall', zk => zk.deleteRecursive('/topics')],
  ['an imported batch', zk => zk.create('/topics/news/log/b-0000000002', '["old"]')],
  ['a rewritten log', zk => zk.setData('/topics/news/log', '["old"]')],
])('topic - reports a reset after %s, and continues', async (_, damage) => {
  const [a, b] = [await connect(), await connect()]
  const { seen } = await follow(a.topic)
  await b.topic.publish(1)
  await pass()
  a.process.hold()
  await damage(b.zk)
  await run(b.topic.publish('unseen'))
  a.process.heal()
  await pass()
  await b.topic.publish(2)
  await pass()
  expect(seen).toEqual([1, '!reset', 2])
})

test('topic - reports its counts, and then writes nothing while idle', async () => {
  const requests = []
  const { zk, topic } = await connect({
    hooks: { onRequest: ({ operation }) => (requests.push(operation), 'pass') },
  })
  await follow(topic)
  await follow(topic, n => expect(n).toBe(1))
  await Promise.all([topic.publish(1), topic.publish(2)])
  await pass(1_000)
  expect(await listTopics(zk)).toMatchObject([{ subscribers: 2, published: 2, delivered: 3, missed: 1 }])
  requests.length = 0
  await pass(60_000)
  // The client verifies each watch once.
  expect(requests.filter(operation => operation !== 'ping')).toEqual(['exists'])
})

test('topic - a closing client flushes, and a closed subscription calls nothing', async () => {
  const [a, b] = [await connect(), await connect()]
  const once = await follow(a.topic, () => once.subscription.close())
  const ending = new AbortController()
  const aborted = await a.topic.subscribe(() => ending.abort(), { onMissed() {}, signal: ending.signal })
  await run(Promise.all([b.topic.publish(1), b.topic.publish(2), b.zk.close()]))
  await pass()
  expect([once.seen, aborted.isLive]).toEqual([[1], false])
  expect(await listTopics(a.zk)).toMatchObject([{ subscribers: 0, published: 2 }])
  await expect(b.topic.publish(3)).rejects.toMatchObject({ code: 'CLIENT_CLOSED' })
})

test.each([
  [undefined, [false, true]],
  [Infinity, []],
])('topic - reports a stuck handler, with maxLagMs %s', async (maxLagMs, expected) => {
  const [{ zk, topic }, stall] = [await connect(), deferred()]
  const { lives } = await follow(topic, () => stall.promise, { maxLagMs })
  const fast = await follow(topic, undefined, { maxLagMs })
  await topic.publish(1)
  await pass(4_900)
  expect([lives, warnings, await readTopicLag(zk, 'news')]).toEqual([[], [], { lagMs: 0, stuck: 0 }])
  await pass(10_600)
  expect(lives).toEqual(expected.slice(0, 1))
  expect(warnings).toEqual(["a topic's handler is stuck, and holds up the later messages"])
  expect(await readTopicLag(zk, 'news')).toEqual({ lagMs: expect.closeTo(15_000, -3), stuck: 1 })
  stall.resolve()
  await pass()
  expect([lives, fast.lives, await readTopicLag(zk, 'news')]).toEqual([expected, [], { lagMs: 0, stuck: 0 }])
})

test('topic - reports a stuck onMissed', async () => {
  const { zk, topic } = await connect()
  await follow(topic, undefined, { onMissed: () => deferred().promise })
  await run(removeTopic(zk, 'news'))
  await pass(7_000)
  expect(warnings).toEqual(["a topic's handler is stuck, and holds up the later messages"])
  expect(await readTopicLag(zk, 'news')).toMatchObject({ stuck: 1 })
})

test.each(['a burst', 'a stream'])('topic - a slow handler lags behind %s, and recovers', CI, async kind => {
  const { zk, topic } = await connect()
  const { seen, lives } = await follow(topic, () => sleep(simulated.clock, 1_000), { maxLagMs: 5_000 })
  // After 20 s, the burst's oldest unhandled message is 20 s old, and the stream's is 10 s old.
  if (kind === 'a burst') await Promise.all(range(40).map(i => topic.publish(i)))
  for (const i of range(40)) {
    if (kind === 'a stream') await topic.publish(i)
    await pass(500)
  }
  expect([lives, warnings]).toEqual([[false], ["a topic's subscriber lags behind"]])
  const { lagMs, stuck } = await readTopicLag(zk, 'news')
  expect(Math.abs(lagMs - (kind === 'a burst' ? 20_000 : 10_000))).toBeLessThanOrEqual(1_500)
  await pass(40_000)
  expect([stuck, seen, lives]).toEqual([0, range(40), [false, true]])
  expect(await readTopicLag(zk, 'news')).toEqual({ lagMs: 0, stuck: 0 })
})

test('topic - a subscriber that is always busy but keeps up has no lag', CI, async () => {
  const { topic } = await connect()
  const { lives } = await follow(topic, () => sleep(simulated.clock, 1_000), { maxLagMs: 5_000 })
  for (const i of range(30)) {
    await Promise.all(range(i === 0 ? 3 : 1).map(() => topic.publish(i)))
    await pass(1_000)
  }
  await pass(60_000)
  await topic.publish('after a pause')
  await pass(2_000)
  expect([lives, warnings]).toEqual([[], []])
})
