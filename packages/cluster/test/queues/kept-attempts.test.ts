import { expect, test } from 'vitest'
import { CAPACITY } from '../../src/queues/model/limits.ts'
import { foldLedger, restoreManifest } from '../../src/queues/ledger/fold.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'

const ON_A = { nodeId: 'a', tenure: 'lease' } as const
const SHARE = { ...ON_A, share: { queue: 'q', key: 'k' } }

function keptAfterFold(changeManifest: object) {
  const [ledger, restored] = [new Ledger(), new Ledger()]
  ledger.apply(['keep', 'q/named', ON_A], '')
  ledger.apply(['keep', 'q/shared', ON_A], '')
  ledger.apply(['keep', 'q/shared', { ...ON_A, nodeId: 'b' }], '')
  ledger.apply(['keep', 'q/unnamed'], '')
  ledger.apply(['keep', 'q/unnamed', ON_A], '')
  ledger.apply(['pass', '#7', [], SHARE], '')
  restoreManifest(restored, { ...JSON.parse(foldLedger(ledger, 1, CAPACITY).manifest), ...changeManifest })
  return [...restored.keptKeys]
}

test('keep - a fold preserves the attempt of each record, unless several workers may have one', () => {
  expect(keptAfterFold({})).toEqual([
    ['q/named', ON_A],
    ['q/shared', undefined],
    ['q/unnamed', undefined],
    ['#7', SHARE],
  ])
})

test('keep - the keys in a manifest of 0.9.0 name no attempt', () => {
  expect(keptAfterFold({ keptAttempts: undefined })[0]).toEqual(['q/named', undefined])
})

test('keep - a manifest shows no share to 0.9.0, which would take it for a key', () => {
  expect(keptAfterFold({ keptShares: undefined }).map(([name]) => name)).not.toContain('#7')
})
