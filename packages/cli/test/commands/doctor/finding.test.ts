import { ReplicaDirectory } from '@conclave/cluster'
import { expect, test } from 'vitest'
import { nameFinding } from '../../../src/commands/doctor/finding.ts'

const directory = new ReplicaDirectory({
  workers: [],
  agents: [{ program: 'shop', host: 'a', copies: [{ name: 'node-1', place: 2, pid: 7 }] }],
})

test('doctor - names the replicas in a finding, but not in its advice', () => {
  const finding = {
    check: 'reachability',
    where: 'node-1',
    problem: 'a:7 is absent.',
    advice: 'conclave declare-dead node-1',
  }
  expect(nameFinding(finding, directory)).toEqual({
    ...finding,
    where: 'shop.2 on a',
    problem: 'shop.2 on a is absent.',
  })
  expect(nameFinding({ ...finding, check: 'service' }, directory).where).toBe('node-1')
  expect(nameFinding(finding, undefined)).toEqual(finding)
})
