import { expect, test } from 'vitest'
import { SeenHosts } from '../../../src/fleet/agent/seen-hosts.ts'
import { checkDisks } from '../../../src/fleet/control/restart-checks.ts'

/** `new:v2 same:v1` describes the hosts a and b. */
const hostsOf = (text: string) =>
  text.split(' ').map((word, index) => {
    const [link, folder] = word.split(':')
    return { host: 'abc'[index]!, link: (link || undefined) as never, folder: folder! }
  })

test.each([
  ['all links have moved', 'new:v2 new:v2 new:v2', ''],
  ['none has moved', 'same:v1 same:v1 same:v1', ''],
  ['the folders have timestamps', 'new:0901 new:0902 new:0903', ''],
  ['one link has stayed', 'new:v2 new:v2 same:v1', 'c'],
  ['one link has stayed among timestamps', 'new:0901 same:0801 same:0802', 'bc'],
  ['a canary already runs the release', 'new:0901 new:0902 ahead:0859', ''],
  ['a new host already runs it', 'new:v2 new:v2 same:v2', ''],
  ['one link still names the rejected release', 'new:v3 new:v3 rejected:v2', 'c'],
  ['a rejected release is tried again', 'rejected:v2 rejected:v2 new:v2', ''],
  ['only some links have moved back', 'same:v1 same:v1 rejected:v2', 'ab'],
  ['a host has no link', 'new:v2 new:v2 :app', ''],
])('disks - %s', (_, disks, expected) => {
  const { obstacles, behind } = checkDisks(hostsOf(disks), undefined, false)
  expect([behind.map(([host]) => host).join(''), obstacles.length]).toEqual([
    expected,
    Number(expected !== ''),
  ])
})

test('disks - a host stays behind until its link moves, and may then move alone', () => {
  const last = { id: 'r', behind: [['c', '0801']] as const }
  const check = (disks: string) => checkDisks(hostsOf(disks), last, false)
  expect(check('same:0901 same:0902 same:0801')).toEqual({ obstacles: [], behind: last.behind })
  expect(check('same:0901 same:0902 new:0903')).toEqual({ obstacles: [], behind: [] })
  expect(check('new:1001 same:0902 new:1003').obstacles).toEqual([
    'the link has moved on a (1001), c (1003), but not on b (0902)',
  ])
})

test('disks - a canary compares no links, but needs its folders', () => {
  const [a, b, c] = hostsOf('new:v2 same:v1 missing:current')
  expect(checkDisks([{ ...a!, goneFolder: 'v1' }, b!, c!], undefined, true).obstacles).toEqual([
    'on c, the link leads to no folder',
    'on a, the folder v1 of the running release is gone, so a rollback cannot work',
  ])
})

test('seen hosts - are gone until they return, or a full restart has missed them', () => {
  const seen = new SeenHosts()
  const after = (hosts: string, restartId?: string): string => (
    seen.update(hosts.split(''), restartId),
    seen.gone.join('')
  )
  expect([after('abc'), after('a'), after('ab'), after('ab', 'r'), after('a', 'r')]).toEqual([
    '',
    'bc',
    'c',
    '',
    'b',
  ])
  seen.update(
    Array.from({ length: 30 }, (_, index) => `pod-${index}`),
    'r',
  )
  seen.update([], 'r')
  expect(seen.gone).toHaveLength(20)
})
