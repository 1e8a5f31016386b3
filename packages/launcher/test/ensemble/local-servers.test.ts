import { expect, test } from 'vitest'
import {
  isSettled,
  localServers,
  majorityOf,
  roleIn,
  type ServerState,
} from '../../src/ensemble/local-servers.ts'
import { connectStringOf, localZooCfg } from '../../src/ensemble/zoo-cfg.ts'

const servers = localServers([2181, 2182, 2183, 2185, 2186, 2187, 2188, 2189, 2190])

test('local ensemble - clients use the first ports', () => {
  expect(connectStringOf(servers)).toBe('127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183')
  expect(servers[1]).toEqual({
    id: 2,
    host: '127.0.0.1',
    clientPort: 2182,
    quorumPort: 2186,
    electionPort: 2189,
  })
})

test('local ensemble - its servers listen only on the loopback address', () => {
  expect(
    localZooCfg(servers)
      .split('\n')
      .filter(line => line.startsWith('server.')),
  ).toEqual([
    'server.1=127.0.0.1:2185:2188;127.0.0.1:2181',
    'server.2=127.0.0.1:2186:2189;127.0.0.1:2182',
    'server.3=127.0.0.1:2187:2190;127.0.0.1:2183',
  ])
  expect(localZooCfg(servers)).toContain('\nadmin.enableServer=false\n')
})

test.each([
  [3, 2],
  [4, 3],
  [5, 3],
])('majority - of %i servers it is %i', (size, majority) => {
  expect(majorityOf(size)).toBe(majority)
})

test('role - is read from the answer to srvr', () => {
  expect(roleIn('Zxid: 0x0\nMode: leader\nNode count: 5\n')).toBe('leader')
  expect(roleIn('Mode: follower\n')).toBe('follower')
  expect(roleIn('This ZooKeeper instance is not currently serving requests\n')).toBe('notServing')
  expect(roleIn('')).toBe('notServing')
})

test.each<[boolean, ...ServerState['role'][]]>([
  [true, 'leader', 'follower', 'follower'],
  [true, 'stopped', 'leader', 'follower'],
  [false, 'notServing', 'leader', 'follower'],
  // The old leader died a moment ago, and the followers have not noticed it yet.
  [false, 'stopped', 'follower', 'follower'],
  // One of three cannot serve, so nobody must wait for it.
  [true, 'stopped', 'stopped', 'notServing'],
])('start - is complete: %s, with the servers %s, %s and %s', (expected, ...roles) => {
  expect(isSettled(roles.map((role, i) => ({ id: i + 1, address: '', role })))).toBe(expected)
})
