import { describe, expect, test } from 'vitest'
import { certificateFindings } from '../../../src/commands/doctor/certificates.ts'
import { spaceFindings } from '../../../src/commands/doctor/disk-space.ts'
import {
  hubServerFindings,
  refusedWords,
  serverFindings,
  sessionFindings,
  type ObservedSession,
} from '../../../src/commands/doctor/server-findings.ts'
import type { ObservedServer } from '../../../src/diagnosis/observe-server.ts'

const leader: ObservedServer = { server: 'zk1:2181', answerMs: 2, report: 'Mode: leader\n' }
const follower: ObservedServer = { server: 'zk2:2181', answerMs: 2, report: 'Mode: follower\n' }
const standalone = 'Mode: standalone\nzk_fsync_threshold_exceed_count\t0\nrw'

describe('doctor - servers', () => {
  test.each<{ name: string; servers: readonly ObservedServer[]; expected: readonly string[] }>([
    { name: 'an ensemble', servers: [leader, follower], expected: [] },
    {
      name: 'a single server',
      servers: [{ server: 'zk1:2181', answerMs: 2, report: standalone }],
      expected: [],
    },
    {
      name: 'a server that refuses four-letter words',
      servers: [
        {
          server: 'zk1:2181',
          answerMs: 2,
          report: 'srvr is not executed because it is not in the whitelist.',
        },
      ],
      expected: [],
    },
    {
      name: 'an unreachable server',
      servers: [leader, { server: 'zk2:2181', failure: 'ECONNREFUSED' }],
      expected: ['reachability zk2:2181'],
    },
    {
      name: 'a server without a quorum',
      servers: [{ ...follower, report: 'This ZooKeeper instance is not currently serving requests\n' }],
      expected: ['quorum zk2:2181'],
    },
    {
      name: 'a read-only server',
      servers: [leader, { ...follower, report: 'Mode: read-only\nro' }],
      expected: ['quorum zk2:2181'],
    },
    {
      name: 'a server outside the ensemble',
      servers: [leader, { ...follower, report: standalone }],
      expected: ['quorum zk2:2181'],
    },
    {
      name: 'a slow server',
      servers: [leader, { ...follower, answerMs: 501 }],
      expected: ['latency zk2:2181'],
    },
    {
      name: 'a slow disk',
      servers: [{ ...leader, report: 'zk_fsync_threshold_exceed_count\t3\n' }],
      expected: ['disk zk1:2181'],
    },
    {
      name: 'an even number of voters',
      servers: [{ ...leader, report: 'Mode: leader\nzk_quorum_size\t4\n' }],
      expected: ['quorum zk1:2181'],
    },
    {
      name: 'almost no file descriptors left',
      servers: [
        { ...leader, report: 'zk_open_file_descriptor_count\t900\nzk_max_file_descriptor_count\t1024\n' },
      ],
      expected: ['files zk1:2181'],
    },
    {
      name: 'different versions',
      servers: [
        { ...leader, report: 'Zookeeper version: 3.8.4-9316c2a, built on 2024\n' },
        { ...follower, report: 'Zookeeper version: 3.9.3-c26634f, built on 2024\n' },
      ],
      expected: ['version zk1:2181,zk2:2181'],
    },
  ])('$name', ({ servers, expected }) => {
    expect(serverFindings(servers).map(({ check, where }) => `${check} ${where}`)).toEqual(expected)
  })
})

test('doctor - names the releases that lose writes, but only in an ensemble', () => {
  const versions = [
    '3.6.4',
    '3.8.0',
    '3.8.3',
    '3.8.4',
    '3.8.10',
    '3.9.1',
    '3.9.2',
    '3.9.3',
    '3.9.4',
    '3.10.0',
  ]
  const losingAs = (mode: string): string[] =>
    versions.filter(version =>
      serverFindings([{ ...leader, report: `Zookeeper version: ${version}-8f3a\nMode: ${mode}\n` }]).some(
        ({ problem }) => problem.includes(`${version} can lose`),
      ),
    )
  expect(losingAs('follower')).toEqual(['3.6.4', '3.8.0', '3.8.3', '3.9.1', '3.9.3'])
  expect(losingAs('standalone')).toEqual([])
})

test('doctor - names the four-letter words that servers refuse', () => {
  const refusal = (word: string): string => `${word} is not executed because it is not in the whitelist.\n`
  const report = `Mode: follower\n${refusal('mntr')}${refusal('isro')}`
  expect(refusedWords([leader, { ...follower, report }, { ...follower, report }])).toEqual(['mntr', 'isro'])
})

test('doctor - names certificates that have expired or soon will, and a full disk', () => {
  const day = 86_400_000
  const certificates = [-1, 3, 60].map(days => ({ where: `${days}`, endsAtMs: (100 + days) * day }))
  expect(certificateFindings(certificates, 100 * day).map(({ where, problem }) => [where, problem])).toEqual([
    ['-1', 'Its certificate has expired on 1970-04-10T00:00:00.000Z.'],
    ['3', 'Its certificate expires in 3 days.'],
  ])
  expect(spaceFindings('/data', 2 ** 30)).toEqual([])
  expect(spaceFindings('/data', 2 ** 30 - 1)).toMatchObject([{ check: 'disk', where: '/data' }])
})

describe('doctor - sessions', () => {
  const session: ObservedSession = {
    server: 'zk1:2181',
    requestedTimeoutMs: 10_000,
    grantedTimeoutMs: 10_000,
  }

  test.each<{ name: string; observed: Partial<ObservedSession>; expected: readonly RegExp[] }>([
    { name: 'as requested', observed: {}, expected: [] },
    {
      name: 'a longer timeout',
      observed: { grantedTimeoutMs: 12_500 },
      expected: [/12\.5 s instead of 10 s/],
    },
    {
      name: 'a clock that is ahead',
      observed: { clock: { aheadMs: 4_000, uncertaintyMs: 5 } },
      expected: [/4 s ahead of/],
    },
    {
      name: 'a clock that is behind',
      observed: { clock: { aheadMs: -4_000, uncertaintyMs: 5 } },
      expected: [/4 s behind/],
    },
    {
      name: 'a difference that can come from a slow request',
      observed: { clock: { aheadMs: 4_000, uncertaintyMs: 3_500 } },
      expected: [],
    },
  ])('$name', ({ observed, expected }) => {
    const problems = sessionFindings({ ...session, ...observed }).map(({ problem }) => problem)
    expect(problems).toEqual(expected.map(pattern => expect.stringMatching(pattern) as string))
  })

  test('the advice names the limit that the timeout has hit', () => {
    const adviceAt = (grantedTimeoutMs: number): string | undefined =>
      sessionFindings({ ...session, grantedTimeoutMs })[0]?.advice
    expect([adviceAt(4_000), adviceAt(40_000)]).toEqual([
      'Change maxSessionTimeout on the servers, or ask for 4 s (--session-timeout).',
      'Change minSessionTimeout on the servers, or ask for 40 s (--session-timeout).',
    ])
  })
})

test("doctor - a single hub's past slow write stays a finding if its URL has further addresses", () => {
  const slow = { ...leader, report: 'Mode: standalone\nzk_fsync_threshold_exceed_count\t1\n' }
  const { findings } = hubServerFindings([slow, { server: 'zk2:2181', failure: 'ECONNREFUSED' }], undefined)
  expect(findings).toContainEqual(expect.objectContaining({ check: 'disk', where: 'zk1:2181' }))
})
