import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ThreadOutcome } from '../../src/run/run-events.ts'
import { ThreadMemory } from '../../src/run/thread-memory.ts'

test(
  'thread memory - the node reads exactly the outcomes that fitted, however the ring wraps',
  { tags: ['ci'] },
  () => {
    const step = fc.record({
      text: fc.constantFrom('a', 'é', '€', '😀'),
      length: fc.nat(30_000),
      reads: fc.boolean(),
    })
    fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), steps => {
        const thread = new ThreadMemory()
        const node = new ThreadMemory(thread.shared)
        const written: ThreadOutcome[] = []
        for (const [id, { text, length, reads }] of steps.entries()) {
          const outcome: ThreadOutcome = {
            id: 2 ** 40 + id,
            end: 'unrecoverable',
            runMs: id / 3,
            json: text.repeat(length),
          }
          if (thread.write(outcome)) written.push(outcome)
          if (reads) expect(node.read()).toEqual(written.splice(0))
        }
        expect(node.read()).toEqual(written)
        expect(thread.write({ id: 1, end: 'failed', runMs: 0, json: '0' })).toBe(true)
      }),
      { seed: 1, numRuns: 20 },
    )
  },
)

test('thread memory - a withdrawn ticket never begins, also when the tickets wrap', () => {
  const memory = new ThreadMemory()
  const first = 2 ** 31 - 1
  memory.skipTo(first)
  expect([memory.begin(first), memory.begin(first + 1)]).toEqual([true, true])
  expect((memory.skipTo((first + 4) | 0) - first) | 0).toBe(2)
  expect([2, 3, 4].map(at => memory.begin(first + at))).toEqual([false, false, true])
})
