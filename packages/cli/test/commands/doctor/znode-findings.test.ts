import { CREATOR_ALL_ACL, OPEN_ACL, READ_ACL } from '@conclave/client'
import { describe, expect, test } from 'vitest'
import {
  mayHaveHerd,
  znodeFindings,
  type ObservedZnode,
  type Watchers,
} from '../../../src/commands/doctor/znode-findings.ts'

interface Planted {
  readonly path: string
  readonly owner?: bigint
  readonly dataLength?: number
  readonly cversion?: number
  readonly acl?: ObservedZnode['acl']
}

/** Makes a tree with a root. The children follow from the paths. */
function treeOf(planted: readonly Planted[]): readonly ObservedZnode[] {
  const all: readonly Planted[] = [{ path: '/' }, ...planted]
  return all.map(({ path, owner = 0n, dataLength = 0, cversion = 0, acl }) => {
    const prefix = path === '/' ? '/' : `${path}/`
    const children = all
      .filter(each => each.path.startsWith(prefix) && each.path !== path)
      .map(each => each.path.slice(prefix.length))
      .filter(name => !name.includes('/'))
    const stat = { cversion, dataLength, ephemeralOwner: owner, numChildren: children.length }
    return { path, stat, children, ...(acl !== undefined && { acl }) }
  })
}

function found(planted: readonly Planted[], watchers?: Watchers): readonly string[] {
  return znodeFindings(treeOf(planted), watchers).map(({ check, where }) => `${check} ${where}`)
}

describe('doctor - znodes', () => {
  test('large data and long lists of children', () => {
    expect(found([{ path: '/a', dataLength: 943_000 }])).toEqual([])
    expect(found([{ path: '/a', dataLength: 944_000 }])).toEqual(['size /a'])
    const [root] = treeOf([])
    const children = Array.from({ length: 10_000 }, (_, i) => `${'x'.repeat(100)}${i}`)
    expect(znodeFindings([{ ...root!, children }])).toMatchObject([{ check: 'size', where: '/' }])
  })

  test.each([
    { created: 1_900_000_000, present: 0, expected: [] },
    { created: 2_000_000_000, present: 0, expected: ['sequence /a'] },
    { created: 2_000_000_000, present: 1, expected: ['sequence /a'] },
    { created: 2 ** 31 - 1, present: 1, expected: ['sequence /a'] },
  ])(
    'sequence numbers after $created children, of which $present exist',
    ({ created, present, expected }) => {
      // As servers report it: 2 * created - present, as a 32-bit number.
      const cversion = (2 * created - present) | 0
      expect(found([{ path: '/a', cversion }, ...(present === 0 ? [] : [{ path: '/a/b' }])])).toEqual(
        expected,
      )
    },
  )

  test('contenders without a session', () => {
    const names = ['_c_1-lock-0000000001', '1__lock__0000000001', '_c_1-latch-0000000001', 'job-0000000001']
    expect(found(names.map(name => ({ path: `/${name}` })))).toEqual(
      names.slice(0, 3).map(name => `orphan /${name}`),
    )
    expect(found([{ path: '/_c_1-lock-0000000001', owner: 1n }])).toEqual([])
  })

  test('two candidates of one session', () => {
    const contenders = (kind: string): readonly Planted[] => [
      { path: `/_c_1-${kind}-0000000001`, owner: 1n },
      { path: `/_c_2-${kind}-0000000002`, owner: 2n },
      { path: `/_c_3-${kind}-0000000003`, owner: 1n },
    ]
    expect(found(contenders('latch'))).toEqual(['orphan /_c_3-latch-0000000003'])
    expect(found(contenders('lock'))).toEqual([])
  })

  test('open access lists - reported once for siblings and subtrees', () => {
    expect(
      found([
        { path: '/closed', acl: CREATOR_ALL_ACL },
        { path: '/closed/open', acl: OPEN_ACL },
        { path: '/closed/open/below', acl: OPEN_ACL },
        { path: '/readable', acl: READ_ACL },
        { path: '/unknown' },
      ]),
    ).toEqual(['acl /closed/open'])
    expect(
      found([
        { path: '/a', acl: OPEN_ACL },
        { path: '/b', acl: OPEN_ACL },
      ]),
    ).toEqual(['acl /'])
  })

  test('an open folder whose znodes are protected', () => {
    const folder = { path: '/shared', acl: OPEN_ACL }
    const own = { path: '/shared/own', acl: CREATOR_ALL_ACL }
    expect(found([folder, own])).toEqual([])
    expect(found([{ ...folder, dataLength: 1 }, own])).toEqual(['acl /shared'])
    expect(found([folder, own, { path: '/shared/open', acl: OPEN_ACL }])).toEqual(['acl /shared'])
  })

  test('a chroot that does not exist', () => {
    expect(znodeFindings([])).toMatchObject([{ check: 'chroot', where: '/' }])
  })
})

describe('doctor - herds', () => {
  const owners = [1n, 2n, 3n, 4n, 5n]
  const queueOf = (name: string): readonly Planted[] =>
    owners.map(owner => ({ path: `/${name}-000000000${owner}`, owner }))

  test('all waiters watch the first contender', () => {
    const watchers = new Map([['/n-0000000001', new Set(owners)]])
    expect(found(queueOf('n'), watchers)).toEqual(['herd /n-0000000001'])
    // Candidates may observe their leader.
    const observed = new Map([['/c-latch-0000000001', new Set(owners)]])
    expect(found(queueOf('c-latch'), observed)).toEqual([])
  })

  test('each waiter watches the one before it, or all', () => {
    const chain = new Map(owners.slice(1).map(owner => [`/n-000000000${owner - 1n}`, new Set([owner])]))
    expect(found(queueOf('n'), chain)).toEqual([])
    const everything = new Map(owners.map(owner => [`/n-000000000${owner}`, new Set(owners)]))
    expect(found(queueOf('n'), everything)).toEqual([])
  })

  test('only a long queue needs the list of watches', () => {
    expect(mayHaveHerd(treeOf(queueOf('n')))).toBe(true)
    expect(mayHaveHerd(treeOf(queueOf('n').slice(1)))).toBe(false)
  })
})
