import { expect, test } from 'vitest'
import { MAX_CRASH_BYTES, MAX_PLACE_BYTES, OutputMemory } from '../../../src/daemon/logs/output-memory.ts'

const linesOf = (text: string) => text.split('\n').slice(0, -1)

test('output - interleaves the last lines of all replicas', () => {
  const memory = new OutputMemory('web')
  const [a, b] = [memory.onStart(0, 10, 0), memory.onStart(1, 11, 0)]
  a('a1\na2\n')
  b('b1\n')
  a('a3\n')
  expect([0, 3, 9].map(count => memory.recent(count))).toEqual(['', 'a2\nb1\na3\n', 'a1\na2\nb1\na3\n'])
})

test('output - the last crash outlasts a flood of its successor, and shows once', () => {
  const memory = new OutputMemory('web')
  memory.onStart(0, 10, 0)('start\nError: boom\n')
  memory.onExit(0, 10, 'it ended with exit code 1', 0)
  const crash = [
    'Error: boom',
    'conclave | web.0 has failed at 1970-01-01T00:00:00.000Z: it ended with exit code 1',
  ]
  expect(linesOf(memory.recent(2))).toEqual(crash)
  const next = memory.onStart(0, 11, 1)
  for (let line = 0; line < 50_000; line++) next(`line ${line}\n`)
  memory.onExit(0, 11, undefined, 2)
  expect(linesOf(memory.recent(2))).toEqual([...crash, 'line 49998', 'line 49999'])
})

test.each([1, 100, 65_536, MAX_CRASH_BYTES - 65, MAX_PLACE_BYTES - 65, MAX_PLACE_BYTES, 1 << 20])(
  'output - stays bounded, and keeps the newest line, with lines of %i bytes',
  length => {
    const memory = new OutputMemory('web')
    const write = memory.onStart(0, 10, 0)
    const line = (letter: string) => `${letter.repeat(length)}\n`
    for (let round = 0; round < 8; round++) write(line('a').repeat(Math.ceil(70_000 / length)))
    write(line('z'))
    const text = memory.recent(Infinity)
    expect(text.length).toBeLessThanOrEqual(MAX_PLACE_BYTES)
    expect(linesOf(text).every(each => each.length === length || length > MAX_PLACE_BYTES - 65)).toBe(true)
    expect(linesOf(text).at(-1)![0]).toBe('z')
    memory.onExit(0, 10, 'it was killed', 0)
    expect(memory.recent(Infinity).length).toBeLessThanOrEqual(MAX_PLACE_BYTES + MAX_CRASH_BYTES)
  },
)

test('output - a failed restart is explained by its failed successor, not by older or restored replicas', () => {
  const memory = new OutputMemory('web')
  const old = memory.onStart(0, 10, 0)
  memory.onStart(0, 11, 100)('the check cannot pass\n')
  old('old\n')
  memory.onExit(0, 11, undefined, 200)
  memory.onStart(1, 12, 300)('restored\n')
  expect([memory.failure(50, 20), memory.failure(400, 20)]).toEqual(['the check cannot pass\n', ''])
  memory.onExit(2, undefined, 'it could not be started: März', 500)
  expect(Buffer.from(memory.failure(50, 20), 'latin1').toString()).toMatch(/^conclave \| web\.2 .*März\n$/)
})
