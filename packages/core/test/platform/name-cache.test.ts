import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { deferred } from '../../src/index.ts'
import { NameCache } from '../../src/platform/name-cache.ts'

const failure = (code: string) => Object.assign(new Error(code), { code })

function scene() {
  const clock = new VirtualClock()
  const asked: ReturnType<typeof deferred<readonly string[]>>[] = []
  const names = new NameCache(() => (asked.push(deferred()), asked.at(-1)!.promise), clock)
  names.remember('hub', ['10.0.0.1'])
  return { clock, asked, names }
}

test('name cache - a prompt answer replaces the known addresses', async () => {
  const { asked, names } = scene()
  const found = names.lookup('hub')
  asked[0]!.resolve(['10.0.0.2'])
  expect([await found, names.peek('hub')]).toEqual([['10.0.0.2'], ['10.0.0.2']])
})

test('name cache - a silent resolver gets one question, and its late answer counts', async () => {
  const { clock, asked, names } = scene()
  const found = names.lookup('hub')
  await clock.advance(500)
  expect([await found, await names.lookup('hub'), asked.length]).toEqual([['10.0.0.1'], ['10.0.0.1'], 1])
  asked[0]!.resolve(['10.0.0.2'])
  await clock.advance(0)
  expect(names.peek('hub')).toEqual(['10.0.0.2'])
})

test.each([
  ['EAI_AGAIN', 0, ['10.0.0.1']],
  ['ENOTFOUND', 10_000, ['10.0.0.1']],
  ['ENOTFOUND', 0, undefined],
])('name cache - %s after %i ms leaves %j', async (code, afterMs, left) => {
  const { clock, asked, names } = scene()
  const found = names.lookup('hub').catch(() => undefined)
  await clock.advance(afterMs)
  asked[0]!.reject(failure(code))
  await clock.advance(0)
  expect([await found, names.peek('hub')]).toEqual([left, left])
})

test('name cache - an unknown name waits for the resolver, and gets its error', async () => {
  const { clock, asked, names } = scene()
  const found = names.lookup('other')
  await clock.advance(10_000)
  asked[0]!.reject(failure('EAI_AGAIN'))
  await expect(found).rejects.toThrow('EAI_AGAIN')
})

test.each([
  [['10.0.0.1'], 999, ['10.0.0.2']],
  ['ENOTFOUND', 999, ['10.0.0.2']],
  [['fd00::2', '10.0.0.2'], 999, ['fd00::2', '10.0.0.2']],
  [['10.0.0.1'], 1_000, ['10.0.0.1']],
])(
  'name cache - with a pin for a second, the answer %j after %i ms gives %j',
  async (answer, afterMs, left) => {
    const { clock, asked, names } = scene()
    names.pin('hub', '10.0.0.2', 1_000)
    await clock.advance(afterMs)
    const found = names.lookup('hub')
    if (typeof answer === 'string') asked[0]!.reject(failure(answer))
    else asked[0]!.resolve(answer)
    expect([await found, names.peek('hub')]).toEqual([left, left])
  },
)
