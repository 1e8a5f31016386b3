import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  CorruptJobError,
  decodeJobRecord,
  encodeJobRecord,
  type JobRecord,
} from '../../../src/jobs/job-record.ts'
import {
  CorruptSegmentError,
  encodeResult,
  joinLines,
  MAX_SEGMENT_BYTES,
  parseResult,
  peekResult,
  SegmentBuilder,
  splitLines,
} from '../../../src/base/znodes/segment.ts'

describe('segment', () => {
  it('lines - any value can be written and read back', () => {
    fc.assert(
      fc.property(fc.array(fc.jsonValue(), { minLength: 1 }), values => {
        const lines = values.map(value => JSON.stringify(value))
        expect(splitLines(joinLines(lines), '/x')).toEqual(lines)
      }),
    )
  })

  it('no data - has no lines', () => {
    expect(splitLines(null, '/x')).toEqual([])
    expect(splitLines(Buffer.alloc(0), '/x')).toEqual([])
  })

  it('result - can be read back, and its head without parsing the value', () => {
    fc.assert(
      fc.property(
        fc.nat(),
        fc.boolean(),
        fc.integer({ min: 1 }),
        fc.string(),
        fc.jsonValue(),
        (index, failed, attempt, workerId, output) => {
          const value = failed ? { name: 'Error', message: JSON.stringify(output) } : output
          const end = failed ? 'failed' : 'succeeded'
          const line = encodeResult({ index, end, attempt, workerId, json: JSON.stringify(value) })
          expect(peekResult(line, '/x')).toEqual({ index, end })
          expect(parseResult(line, '/x')).toEqual({
            index,
            end,
            attempt,
            workerId,
            value: JSON.parse(JSON.stringify(value)),
            isReference: false,
          })
          const reference = encodeResult({ index, end: 'succeeded', attempt, workerId, json: ' {}' })
          expect(parseResult(reference, '/x')).toMatchObject({ value: {}, isReference: true })
        },
      ),
    )
  })

  it.each(['', '[]', '[1,2,3]', 'x', '{"index":1}'])('broken line %j - is named with its znode', line => {
    expect(() => peekResult(line, '/jobs/a/results/0')).toThrow(CorruptSegmentError)
    expect(() => parseResult(line, '/jobs/a/results/0')).toThrow('/jobs/a/results/0')
  })

  it('segment builder - fills segments up to the limit, and gives a longer line its own segment', () => {
    const lines = ['a'.repeat(MAX_SEGMENT_BYTES - 1), 'b', 'c'.repeat(MAX_SEGMENT_BYTES + 5), 'd', 'e']
    const builder = new SegmentBuilder()
    const segments = lines.flatMap(line => builder.add(line) ?? []).concat(builder.take())
    expect(segments).toEqual(lines)
    const again = new SegmentBuilder()
    const cuts = lines.map(line => again.add(line)?.length)
    expect(cuts).toEqual([undefined, 1, 1, 1, undefined])
    expect(again.take()).toEqual(['d', 'e'])
    expect(again.take()).toEqual([])
  })
})

describe('job record', () => {
  const record: JobRecord = {
    task: 'tasks#count',
    state: 'submitted',
    taskCount: 3,
    attempts: 3,
    retentionMs: 1000,
    inputBytes: 12,
    submittedAtMs: 5,
  }

  it('record - can be written and read back', () => {
    expect(decodeJobRecord(encodeJobRecord(record), '/j')).toEqual(record)
  })

  it('record - format 1 stores the attempts as maxAttempts', () => {
    const { attempts, ...others } = record
    const stored = Buffer.from(JSON.stringify({ ...others, maxAttempts: attempts }))
    expect(decodeJobRecord(stored, '/j')).toEqual(record)
  })

  it.each([
    null,
    Buffer.from('x'),
    Buffer.from('{}'),
    Buffer.from(JSON.stringify({ ...record, state: 'odd' })),
  ])('other data %# - is no job, and the znode is named', data => {
    expect(() => decodeJobRecord(data, '/conclave/c/jobs/j')).toThrow(CorruptJobError)
    expect(() => decodeJobRecord(data, '/conclave/c/jobs/j')).toThrow('/conclave/c/jobs/j')
  })
})
