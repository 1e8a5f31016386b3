import { randomBytes } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { ConnectionLossError } from '@conclave/client'
import { expect, test } from 'vitest'
import { OutcomeArchive } from '../../src/queues/leader/outcomes/outcome-archive.ts'
import { Catalogue, type StoredCatalogue } from '../../src/queues/ledger/catalogue/catalogue.ts'
import { checkPage } from '../../src/queues/ledger/check-page.ts'
import { pagesToMerge } from '../../src/queues/ledger/structures/compaction.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { BlockCache, PackedInputs, packInputs } from '../../src/queues/ledger/structures/packed-inputs.ts'
import { Page } from '../../src/queues/ledger/structures/page.ts'
import { ClusterLayout } from '../../src/base/znodes/layout.ts'

const KIND = { queue: 'q', task: 'work', attempts: 1 }
const MIB = 1024 * 1024

test.for(['ids', 'tickets', 'addedAtMs'])('page without a checksum - needs a number in all %s', name => {
  const ledger = new Ledger()
  ledger.apply(['kind', 0, KIND], '')
  const { shapes, body } = packInputs(['1', '2'], [1, 1], 1)
  const columns = { ids: [1, 1], tickets: [1, 1], addedAtMs: [5, 0], kinds: [0, 0], inputBytes: [1, 1] }
  const check = (changes: object) => () => {
    const header = JSON.stringify({ format: 1, ...columns, blocks: shapes, ...changes })
    checkPage(ledger, '', Buffer.concat([Buffer.from(`${header}\n`), body]), '/page')
  }
  expect(check({})).not.toThrow()
  expect(check({ [name]: [1, null] })).toThrow('/page')
})

test('page of outcomes - is not taken for damaged if the connection fails', async () => {
  const damage: unknown[] = []
  const loss = new ConnectionLossError()
  const archive = new OutcomeArchive(
    { read: () => Promise.reject(loss) },
    { layout: new ClusterLayout('test') },
    [{ number: 1 }],
    each => damage.push(each),
  )
  await expect(archive.find([7])).rejects.toBe(loss)
  expect(damage).toEqual([])
})

// One stored block of deflate holds at most 65,535 bytes.
test.for([0, 65_534, 65_535, 65_536, 200_000])('inputs - return whole from blocks of %d bytes', bytes => {
  const inputs = bytes === 0 ? ['', ''] : ['Grüße 😀', '', 'x'.repeat(bytes - 12), 'next block']
  const sizes = inputs.map(input => Buffer.byteLength(input))
  for (const level of [0, 1] as const) {
    const { shapes, body } = packInputs(inputs, sizes, level)
    const packed = new PackedInputs(sizes, shapes, body)
    expect(inputs.map((_, row) => packed.at(row, new BlockCache()))).toEqual(inputs)
    // Release 0.3.0 inflates each block.
    expect(inflateRawSync(body.subarray(0, shapes[0]![1])).toString()).toBe(inputs.slice(0, 3).join(''))
  }
})

test('inputs - are compressed only if that is worthwhile', () => {
  const ratioOf = (encoding: 'hex' | 'base64'): number => {
    const inputs = Array.from({ length: 200 }, () => randomBytes(1_000).toString(encoding).slice(0, 1_000))
    return packInputs(inputs, Array(200).fill(1_000), 1).body.length / 200_000
  }
  expect(ratioOf('hex')).toBeLessThan(0.7)
  expect(ratioOf('base64')).toBeGreaterThan(0.95)
})

test('block cache - keeps the last 8 MiB of inflated blocks', () => {
  const data = deflateRawSync(Buffer.alloc(MIB))
  const blocks = Array.from({ length: 9 }, (_, firstRow) => ({ firstRow, data }))
  const cache = new BlockCache()
  const inflated = blocks.map(block => cache.inflate(block))
  const isCached = (at: number): boolean => cache.inflate(blocks[at]!) === inflated[at]
  expect([8, 1, 0].map(isCached)).toEqual([true, true, false])
})

test('compaction - rewrites the page with the most waste first, when the pages exceed the capacity', () => {
  const pages = [9, 6, 8].map((liveRows, number) => {
    const inputs = new PackedInputs(Array(10).fill(20_000), [[10, 0]], Buffer.alloc(0))
    return Object.assign(new Page(number, 10, inputs, 200_000), { liveRows, liveBytes: liveRows * 20_000 })
  })
  const merged = (bytes: number) => pagesToMerge(pages, { bytes, tasks: 1_000 }).map(({ number }) => number)
  expect(merged(600_000)).toEqual([])
  expect(merged(599_999)).toEqual([1])
})

test('fold - keeps the begun tasks of every worker, unless their kind has no task left', () => {
  const before = new Catalogue()
  const begun = ['a', 'b', 'c'].map((workerId, at) => ({ workerId, incarnation: '1', items: [[at, 1]] }))
  Object.assign(before.addKind(0, KIND), { begun, tasks: 3 })
  Object.assign(before.addKind(1, { ...KIND, task: 'other' }), { begun })
  const after = new Catalogue()
  after.restore(JSON.parse(JSON.stringify(before.store())) as StoredCatalogue)
  expect([...after.kinds.values()].map(kind => kind.begun)).toEqual([begun, []])
})

test('remembered dedup key - keeps no input', () => {
  const ledger = new Ledger()
  ledger.apply(['kind', 0, KIND], '')
  ledger.apply(['add', 1, 0, 0, null, { dedupKey: 'k', dedupUntilMs: 1_000 }], '"private"')
  ledger.apply(['end', 1, 'succeeded'], 'null')
  const row = ledger.tasks.rowOf(1)
  expect([ledger.tasks.details[row]?.state, ledger.tasks.inputOf(row)]).toEqual(['remembered', ''])
})
