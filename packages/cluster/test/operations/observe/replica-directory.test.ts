import { expect, test } from 'vitest'
import { ReplicaDirectory, withNumberedReplicas } from '../../../src/operations/observe/replica-directory.ts'

const agent = (program: string | undefined, host: string, ...copies: object[]) => ({
  program,
  host,
  runsService: true,
  copies,
})
const directory = new ReplicaDirectory({
  agents: [
    agent('shop', 'host-10', { name: 'host-10', place: 0, pid: 1 }, { name: '3', place: 1 }),
    agent(
      'shop',
      'host-2',
      { name: 'node-a', place: 0, pid: 10, childPids: [11] },
      { name: 'node-b', place: 1, pid: 20 },
    ),
    agent(undefined, 'host-2', { name: 'copy-1f-0', place: 0 }),
    { ...agent(undefined, 'host-2', { name: 'node-plain', place: 0, pid: 30 }), runsService: false },
  ],
  workers: [
    { nodeId: 'node-further', host: 'host-2', pid: 11 },
    { nodeId: 'node-b', host: 'host-2', pid: 21 },
  ],
})

test.each([
  ['node-a', 'shop.0 on host-2'],
  ['host-2:10', 'shop.0 on host-2'],
  ['host-2:11', 'shop.0 on host-2'],
  ['node-further', 'shop.0 on host-2'],
  ['host-2:21', 'shop.1 on host-2'],
  ['copy-1f-0', 'replica 0 on host-2'],
  ['node-plain', 'node-plain'],
  ['host-10:10', 'host-10:10'],
])('replica names - %s is %s', (identifier, name) => {
  expect(directory.nameOf(identifier)).toBe(name)
})

test('replica names - find replicas with or without a host, in the order of their hosts', () => {
  const idsOf = (name: string) => directory.named(name).map(({ copy }) => copy.name)
  expect(['shop.0', 'shop.0 on host-2', 'shop'].map(idsOf)).toEqual([['node-a', 'host-10'], ['node-a'], []])
  expect(directory.inOrder(['node-b', 'node-a', 'node-plain'], id => id)).toEqual([
    'node-plain',
    'node-a',
    'node-b',
  ])
})

test.each([
  ['node-a: lead() has rejected in host-2:20.', 'shop.0 on host-2: lead() has rejected in shop.1 on host-2.'],
  ['node-ab and host-2:100', 'node-ab and host-2:100'],
  ['3 tasks on host-10', '3 tasks on host-10'],
])('replica names - replace only whole identifiers in "%s"', (message, named) => {
  expect(directory.inText(message)).toBe(named)
})

test('replica names - replace the number in each part of a problem', () => {
  expect(
    withNumberedReplicas(
      'shop',
      'on a, replica 1 failed: x; on b, the port is taken; on c, replica 12 failed: y',
    ),
  ).toBe('shop.1 on a failed: x; on b, the port is taken; shop.12 on c failed: y')
})

test.each([
  [
    'on a, the restart has stopped, because the new replica 0 has failed: x. All run v1. On b, replica 1 failed: y',
    'the restart has stopped, because the new shop.0 on a has failed: x. All run v1. shop.1 on b failed: y',
  ],
  [
    'on a, the release v2 was rejected, and the rollback to v1 has failed too: replica 0 has failed: x',
    'the release v2 was rejected, and the rollback to v1 has failed too: shop.0 on a has failed: x',
  ],
  [
    'on a, the check says: replica 3 of the database lags',
    'on a, the check says: replica 3 of the database lags',
  ],
])('replica names - replace the number in the error of a restart: %#', (message, named) => {
  expect(withNumberedReplicas('shop', message)).toBe(named)
})
