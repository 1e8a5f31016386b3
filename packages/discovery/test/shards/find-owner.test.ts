import { expect, test } from 'vitest'
import { endWithOwner, SILENCE_MS } from '../../src/shards/event-stream.ts'
import { OwnerLosses } from '../../src/shards/owner-losses.ts'
import { CLOSE_GRACE_MS } from '../../src/shards/owner-watch.ts'
import { ShardMapReader } from '../../src/shards/shard-map.ts'
import { shardPathsOf } from '../../src/shards/shard-records.ts'
import { never, start } from './virtual-shards.ts'

test('findOwner - waits for the first owner, and a timeout says what is missing', async () => {
  const { route, replica, pass, observer } = await start(1)
  const find = (timeoutMs: number) => route.findOwner('k', timeoutMs, undefined).catch(error => error)
  const [early, patient] = [find(100), find(30_000)]
  await pass(100)
  expect(await early).toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining('no replica has served'),
  })
  const a = await replica()
  expect(await patient).toMatchObject({ host: 'a', port: 1, origin: 'http://a:1' })
  a.stop()
  await pass(100)
  const cancel = new AbortController()
  const [late, cancelled, closed] = [
    find(100),
    route.findOwner('k', 30_000, cancel.signal).catch(String),
    find(30_000),
  ]
  cancel.abort('enough')
  await pass(100)
  void observer.close()
  await pass(100)
  expect([(await late).message, await cancelled, (await closed).code]).toEqual([
    expect.stringContaining('shard 0 has no owner'),
    'enough',
    'CLOSED',
  ])
})

test('findOwner - in a planned move, the signal leaves the former owner time to close', async () => {
  const { route, replica, pass } = await start(1)
  const [a] = [await replica(), await replica()]
  const first = await route.findOwner('k', 1_000, undefined)
  void a.shards.asOwner('k', never)
  a.stop()
  await pass(CLOSE_GRACE_MS - 50)
  const second = await route.findOwner('k', 1_000, undefined)
  expect([first.signal.aborted, second.port]).toEqual([false, 2])
  await pass(100)
  expect([first.signal.aborted, second.signal.aborted]).toEqual([true, false])
})

test("findOwner - the signal aborts with the session of a frozen owner, and at the caller's shutdown", async () => {
  const { route, replica, pass, observer } = await start(1)
  const [a] = [await replica(), await replica()]
  const first = await route.findOwner('k', 1_000, undefined)
  a.process.freeze()
  await pass(20_000)
  const second = await route.findOwner('k', 1_000, undefined)
  expect([first.signal.aborted, second.signal.aborted]).toEqual([true, false])
  void observer.close()
  await pass(100)
  expect(second.signal.aborted).toBe(true)
})

test('fetchOwner - an event stream ends once its replaced owner is silent, and loses no event', async () => {
  const { clock } = await start(1)
  let [isReplaced, isCancelled] = [false, false]
  const body = new ReadableStream({
    start: source => ['a', '', 'b'].forEach(text => source.enqueue(Buffer.from(text))),
    cancel: () => void (isCancelled = true),
  })
  const headers = { 'content-type': 'text/event-stream; charset=utf-8' }
  const text = endWithOwner(new Response(body, { headers }), clock, () => isReplaced).text()
  await clock.advance(5 * SILENCE_MS)
  expect(isCancelled).toBe(false)
  isReplaced = true
  await clock.advance(SILENCE_MS)
  expect([await text, isCancelled]).toEqual(['ab', true])
  const download = new Response('text')
  expect(endWithOwner(download, clock, () => true)).toBe(download)
})

/** Follows a single member. `readMembers` returns the present members. */
async function followedOwner() {
  const scene = await start(1)
  const owner = await scene.replica()
  const paths = shardPathsOf('shop')
  const readMembers = async () => (await new ShardMapReader(scene.observer, paths).read()).members
  const losses = new OwnerLosses(scene.observer, paths)
  const members = await readMembers()
  const [name, record] = [...members][0]!
  losses.update(members)
  return { ...scene, owner, losses, name, record, readMembers, isLost: losses.watch(name) }
}

test.each([
  ['is lost when its session ends', false],
  ['that has left on purpose is lost only when its session ends', true],
])('fetchOwner - an owner %s', async (_, leaves) => {
  const { owner, losses, readMembers, isLost, pass } = await followedOwner()
  if (leaves) {
    owner.stop()
    await pass(100)
    losses.update(await readMembers())
    await pass(20_000)
    expect([(await readMembers()).size, isLost()]).toEqual([0, false])
  }
  owner.process.freeze()
  await pass(20_000)
  losses.update(await readMembers())
  await pass(100)
  expect(isLost()).toBe(true)
})

test.each([
  ['ready', true],
  ['draining', false],
  ['leaving', false],
] as const)(
  'fetchOwner - an owner without a mark that was last seen as %s is lost: %s',
  async (state, expected) => {
    const { losses, name, record, isLost } = await followedOwner()
    losses.update(new Map([[name, { ...record, session: undefined, state }]]))
    losses.update(new Map())
    expect(isLost()).toBe(expected)
  },
)
