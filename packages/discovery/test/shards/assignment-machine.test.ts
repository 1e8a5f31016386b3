import { expect, test } from 'vitest'
import { AssignmentMachine, REBALANCE_DELAY_MS, SETTLE_MS } from '../../src/shards/assignment-machine.ts'
import { PROBATION_MS } from '../../src/shards/load-history.ts'
import { shardOf } from '../../src/shards/shard-key.ts'
import type { MemberStatus } from '../../src/shards/shard-records.ts'

/** Members that settle by themselves, and one writer. */
class Group {
  owners: readonly string[] = []
  moves = 0
  #machine: AssignmentMachine
  #nowMs = 0
  readonly #count: number
  readonly #members = new Map<string, MemberStatus & { settlesAtMs: number }>()

  /** The members are ready, settled and balanced. */
  constructor(count: number, names: Iterable<string> = '') {
    this.#count = count
    this.#machine = new AssignmentMachine(count)
    for (const name of names) this.set(name)
    this.wait(SETTLE_MS)
    this.moves = 0
  }

  get shares(): Record<string, number> {
    return Object.fromEntries([...this.#members.keys()].map(name => [name, this.shardsOf(name).length]))
  }

  shardsOf(name: string): number[] {
    return this.owners.flatMap((owner, shard) => (owner === name ? shard : []))
  }

  set(name: string, status: MemberStatus = { state: 'ready' }): void {
    const { settlesAtMs = Infinity } = this.#members.get(name) ?? {}
    const atMs = status.state === 'ready' ? Math.min(settlesAtMs, this.#nowMs + SETTLE_MS) : Infinity
    this.#members.set(name, { ...status, settlesAtMs: atMs })
    this.#step()
  }

  remove(name: string): void {
    this.#members.delete(name)
    this.#step()
  }

  changeWriter(): void {
    this.#machine = new AssignmentMachine(this.#count)
    this.#step()
  }

  wait(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#step()) {
      const settles = [...this.#members.values()]
        .map(each => each.settlesAtMs)
        .filter(atMs => atMs > this.#nowMs)
      expect(this.#machine.wakeAtMs ?? Infinity).toBeGreaterThan(this.#nowMs)
      this.#nowMs = Math.min(endMs, this.#machine.wakeAtMs ?? Infinity, ...settles)
    }
  }

  #step(): void {
    const nowMs = this.#nowMs
    const members = new Map(
      [...this.#members].map(([name, each]) => [name, { ...each, isSettled: each.settlesAtMs <= nowMs }]),
    )
    for (const { owners } of this.#machine.step({ owners: this.owners, members, nowMs })) {
      this.moves += owners.filter((owner, shard) => owner !== this.owners[shard]).length
      this.owners = owners
    }
    this.#machine.validate()
  }
}

const UNREADY: MemberStatus = { state: 'unready', intervalMs: 2_000 }

test('shard key - the hash is the CRC-32 of the UTF-8', () => {
  expect([shardOf('user-42', 64), shardOf('', 64), shardOf('123456789', 1_000)]).toEqual([
    51,
    0,
    0xcbf43926 % 1_000,
  ])
  expect(shardOf('é', 1_024)).toBe(0x0e048d3e % 1_024)
})

test('assignment - the first member gets all shards at once, and members that start together share them', () => {
  const group = new Group(10)
  for (const name of 'abc') group.set(name)
  expect(group.shares).toEqual({ a: 10, b: 0, c: 0 })
  group.wait(REBALANCE_DELAY_MS)
  expect(group.shares).toEqual({ a: 4, b: 3, c: 3 })
})

test('assignment - a further member gets shards only once it has settled, whoever writes', () => {
  const group = new Group(12, 'abc')
  group.set('d')
  group.wait(SETTLE_MS - 1)
  group.changeWriter()
  group.wait(REBALANCE_DELAY_MS)
  expect(group.moves).toBe(0)
  group.wait(1)
  expect([group.shares, group.moves]).toEqual([{ a: 3, b: 3, c: 3, d: 3 }, 3])
})

test.each(['gone', 'leaving', 'draining'] as const)(
  'assignment - only the shards of a member that is %s move, at once',
  state => {
    const group = new Group(9, 'abc')
    if (state === 'gone') group.remove('b')
    else group.set('b', { state })
    expect([group.shares, group.moves]).toMatchObject([{ a: 4, c: 5 }, 3])
  },
)

test('assignment - the last members keep their shards while they drain, and a leaving member gets none', () => {
  const group = new Group(4, 'ab')
  group.set('a', { state: 'draining' })
  group.set('b', { state: 'draining' })
  expect(group.shares).toEqual({ a: 0, b: 4 })
  group.set('b', { state: 'leaving' })
  expect(group.shares).toEqual({ a: 4, b: 0 })
  group.set('a', { state: 'leaving' })
  expect(group.shares).toEqual({ a: 4, b: 0 })
})

test('assignment - an owner loses its shards after one unready interval beside a ready member', () => {
  const group = new Group(6, 'abc')
  group.set('a', UNREADY)
  group.wait(1_999)
  group.set('a', { state: 'unready' })
  group.wait(5_000)
  expect(group.moves).toBe(0)
  group.set('a', UNREADY)
  expect(group.shares).toEqual({ a: 0, b: 3, c: 3 })
  group.set('a')
  group.set('b', UNREADY)
  group.wait(1_999)
  expect(group.shares).toEqual({ a: 0, b: 3, c: 3 })
  group.wait(1)
  expect(group.shares).toEqual({ a: 3, b: 0, c: 3 })
})

test('assignment - nothing moves in a shared outage and its recovery', () => {
  const group = new Group(6, 'abc')
  for (const status of [UNREADY, undefined]) {
    for (const name of 'abc') {
      group.set(name, status)
      group.wait(900)
    }
    group.wait(60_000)
  }
  expect(group.moves).toBe(0)
})

test('assignment - orphans go to a member on trial or an unready member only as a fallback', () => {
  const group = new Group(4, 'ab')
  group.set('unready', UNREADY)
  group.set('trial', { state: 'trial' })
  group.remove('a')
  expect(group.shares).toEqual({ b: 4, unready: 0, trial: 0 })
  group.remove('b')
  expect(group.shares).toEqual({ unready: 0, trial: 4 })
  group.remove('trial')
  expect(group.shares).toEqual({ unready: 4 })
})

test('assignment - a successor gets exactly the shards of its predecessor, and gives them back if it fails', () => {
  const group = new Group(9, 'abc')
  const shards = group.shardsOf('b')
  group.set('next', { state: 'trial' })
  group.set('b', { state: 'ready', successor: 'next' })
  group.wait(60_000)
  expect([group.shardsOf('next'), group.moves]).toEqual([shards, 3])
  group.set('next', { state: 'draining' })
  expect([group.shardsOf('b'), group.moves]).toEqual([shards, 6])
})

test('assignment - a ready member passes nothing to an unready successor, and a cycle of successors loses no shard', () => {
  const group = new Group(4, 'a')
  group.set('next', UNREADY)
  group.set('a', { state: 'ready', successor: 'next' })
  expect(group.moves).toBe(0)
  group.set('next', { state: 'ready', successor: 'a' })
  expect(group.shares).toEqual({ a: 4, next: 0 })
})

test.each([
  [1, 0],
  [3, 12_000],
  [6, 5_000],
  [10, 12_000],
])(
  'assignment - rolling restarts of %i members with an overlap of %i ms move each shard once',
  (size, overlapMs) => {
    for (const count of [12, 64, 256, 1_024]) {
      const nameOf = (round: number, index: number): string => `${round}-${index}`
      const group = new Group(
        count,
        Array.from({ length: size }, (_, index) => nameOf(0, index)),
      )
      for (let round = 1; round <= 3; round++)
        for (let index = 0; index < size; index++) {
          group.set(nameOf(round, index))
          group.wait(overlapMs)
          group.remove(nameOf(round - 1, index))
          group.changeWriter()
          group.wait(3_000)
        }
      group.wait(60_000)
      const shares = Object.values(group.shares)
      expect([group.moves, Math.max(...shares) - Math.min(...shares) <= 1]).toEqual([3 * count, true])
    }
  },
)

function failAll(group: Group, name: string): void {
  group.set(name, { state: 'ready', failing: group.shardsOf(name) })
  group.set(name)
}

test('assignment - a member that cannot load its shards loses them, and gets others ever more rarely', () => {
  const group = new Group(8, 'ab')
  for (const probationMs of [PROBATION_MS, 2 * PROBATION_MS]) {
    failAll(group, 'b')
    group.wait(probationMs)
    expect(group.shares).toEqual({ a: 8, b: 0 })
    group.wait(REBALANCE_DELAY_MS)
    expect(group.shares).toEqual({ a: 4, b: 4 })
  }
})

test('assignment - a corrupt shard visits each member once, and moves no other shard', () => {
  const group = new Group(9, 'abc')
  const visited: string[] = []
  for (let round = 0; round < 3; round++) {
    const owner = group.owners[0]!
    visited.push(owner)
    group.set(owner, { state: 'ready', failing: [0] })
    group.wait(2 * REBALANCE_DELAY_MS)
  }
  group.wait(100 * PROBATION_MS)
  expect([visited.sort(), group.moves]).toEqual([['a', 'b', 'c'], 2])
})

test('assignment - shards without an owner avoid a member on probation', () => {
  const group = new Group(9, 'abc')
  failAll(group, 'c')
  group.remove('a')
  expect(group.shares).toEqual({ b: 9, c: 0 })
})

test('assignment - a member on trial keeps its failing shards', () => {
  const group = new Group(4, 'ab')
  group.set('c', { state: 'trial' })
  group.set('a', { state: 'ready', successor: 'c' })
  group.set('c', { state: 'trial', failing: group.shardsOf('c') })
  expect(group.shares).toEqual({ a: 0, b: 2, c: 2 })
})

/** The member accepts `window` more shards than it has. */
function load(group: Group, name: string, window: number, status: MemberStatus = { state: 'ready' }): void {
  group.set(name, { ...status, quota: group.shardsOf(name).length + window })
}

/** Member `a` has begun to pass its 20 shards to `next`. */
function passing(): Group {
  const group = new Group(20, 'a')
  load(group, 'next', 8, { state: 'trial' })
  load(group, 'a', 8, { state: 'ready', successor: 'next' })
  group.wait(60_000)
  expect(group.shares).toEqual({ a: 12, next: 8 })
  return group
}

test('assignment - a successor gets shards as it loads them, whoever writes', () => {
  const group = passing()
  group.changeWriter()
  group.set('next', { state: 'trial', quota: 9 })
  expect(group.shares).toEqual({ a: 11, next: 9 })
  for (let round = 0; round < 2; round++) load(group, 'next', 8, { state: 'trial' })
  expect([group.shares, group.moves]).toEqual([{ a: 0, next: 20 }, 20])
})

test.each<[string, MemberStatus | undefined]>([
  ['has gone', undefined],
  ['leaves', { state: 'leaving', quota: 20 }],
  ['drains', { state: 'draining', quota: 20 }],
  ['is unready', { ...UNREADY, quota: 20 }],
  ['has no quota', { state: 'ready' }],
])('assignment - the rest passes at once if the predecessor %s', (_, status) => {
  const group = passing()
  if (status === undefined) group.remove('a')
  else group.set('a', { ...status, successor: 'next' })
  expect([group.shares['next'], group.moves]).toEqual([20, 20])
})

test('assignment - a busy successor keeps its shards, and gets more only once it has recovered', () => {
  const group = passing()
  load(group, 'next', 8, { state: 'unready', isBusy: true })
  group.wait(60_000)
  expect(group.shares).toEqual({ a: 12, next: 8 })
  load(group, 'next', 8, { state: 'trial' })
  expect([group.shares, group.moves]).toEqual([{ a: 4, next: 16 }, 16])
})

test('assignment - rebalancing follows the quotas without further delays, and moves no shard twice', () => {
  const group = new Group(100, 'ab')
  for (const name of 'abcd') load(group, name, 8)
  group.wait(SETTLE_MS + REBALANCE_DELAY_MS)
  expect(group.shares).toMatchObject({ c: 8, d: 8 })
  for (const name of 'cccddd') load(group, name, 8)
  expect([group.shares, group.moves]).toEqual([{ a: 25, b: 25, c: 25, d: 25 }, 50])
})

test('assignment - the shards of an evicted member ignore the quotas', () => {
  const group = new Group(100, 'ab')
  load(group, 'a', 8)
  load(group, 'b', 8, UNREADY)
  group.wait(UNREADY.intervalMs!)
  expect(group.shares).toEqual({ a: 100, b: 0 })
})
