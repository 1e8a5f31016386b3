import { expect, test } from 'vitest'
import { journalRoomOf, roomOf, Tier, type Sizes } from '../../src/queues/state/room.ts'
import { QueueEntry } from '../../src/queues/ledger/catalogue/catalogue.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { CAPACITY } from '../../src/queues/model/limits.ts'

const MIB = 1024 * 1024
const TIERS = [Tier.begin, Tier.resume, Tier.record]

function clusterWith(mib: number): Sizes {
  return { ledger: new Ledger(), capacity: CAPACITY, fill: (mib * MIB) / CAPACITY.bytes, isFoldBehind: false }
}

function queueWith(mib: number, maxMib = 256): QueueEntry {
  const queue = new QueueEntry('q')
  queue.configure({ maxBytes: maxMib * MIB })
  queue.bytes = mib * MIB
  return queue
}

test.for([
  ['an empty queue', 0, queueWith(0), [256, 288, 320]],
  ['a queue at its maxBytes', 256, queueWith(256), [0, 32, 64]],
  ['a large queue in a full cluster', 512, queueWith(100), [0, 64, 128]],
  ['an empty queue when large queues can go no further', 640, queueWith(0), [4, 8, 12]],
  ['an empty queue when small queues have used their reserve', 704, queueWith(0), [-32, -16, 0]],
] as const)('room - of %s', ([, clusterMib, queue, mib]) => {
  expect(TIERS.map(tier => roomOf(clusterWith(clusterMib), queue, tier) / MIB)).toEqual(mib)
})

test('room for journals - is a part of a queue that inputs have filled, within the memory of the servers', () => {
  const roomIn = (clusterMib: number, queue: QueueEntry): number[] =>
    TIERS.map(tier => journalRoomOf(clusterWith(clusterMib), queue, tier) / MIB)
  expect(roomIn(320, queueWith(320))).toEqual([40, 60, 80])
  expect(roomIn(752, queueWith(100_000, 100_000))).toEqual([-32, -16, 0])
})

test('room for journals - has a minimum in a small queue, which grows with the tier', () => {
  const roomAt = (tier: Tier): number => journalRoomOf(clusterWith(1), queueWith(1 / 2, 1 / 8), tier) / 1024
  expect([Tier.begin, Tier.resume].map(roomAt)).toEqual([64, 128])
})
