import { expect, test } from 'vitest'
import { nextStep } from '../../src/peers/founding.ts'

/** A `*` marks the seed, a `+` a hub with a backup, and a `?` a hub with neither a store nor a permission. */
function stepsOf(text: string) {
  const hubs = text.split(' ').map((word, i) => ({
    id: i + 1,
    name: `hub${i + 1}`,
    ...(['down', 'stranger'].includes(word)
      ? { problem: word, isMismatch: word === 'stranger' }
      : {
          data: /\w+/.exec(word)![0],
          isSeed: word.includes('*'),
          hasBackup: word.includes('+'),
          mayFound: !word.includes('?'),
        }),
  }))
  return hubs.map(hub =>
    'problem' in hub ? '-' : nextStep(hub as never, hubs.filter(other => other !== hub) as never).type,
  )
}

test.each([
  ['none none none', 'found wait wait'],
  ['none none none+', 'wait wait found'],
  ['none? none? none?', 'wait wait wait'],
  ['none? none none?', 'wait found wait'],
  ['none none? none?+', 'wait wait found'],
  ['none? none* none?', 'vote vote wait'],
  ['none? shared? shared?', 'join start start'],
  ['none none down', 'wait wait -'],
  ['none* none none', 'vote vote wait'],
  ['shared* shared none', 'start start join'],
  ['none shared down', 'wait start -'],
  ['none none shared', 'wait wait start'],
  ['none+ none shared', 'wait wait start'],
  ['none none shared*', 'vote wait start'],
  ['none down shared*', 'wait - start'],
  ['none single none', 'wait adopt wait'],
  ['none single* none', 'wait adopt wait'],
  ['single single none', 'refuse refuse wait'],
  ['single shared shared', 'refuse start start'],
  ['shared stranger stranger', 'refuse - -'],
  ['shared shared stranger', 'start start -'],
])('founding - %s', (hubs, steps) => {
  expect(stepsOf(hubs).join(' ')).toBe(steps)
})

test('founding - empty servers never outvote data, and never vote while a hub is out of sight', () => {
  const words = ['none', 'none?', 'none+', 'single', 'single*', 'shared', 'shared*', 'down', 'stranger']
  for (const hubs of words.flatMap(a => words.flatMap(b => words.map(c => `${a} ${b} ${c}`)))) {
    const voters = stepsOf(hubs).filter(step => step === 'vote' || step === 'found')
    const mayBegin = !/down|stranger|single|shared( |$)/.test(hubs)
    expect(voters.length, hubs).toBeLessThanOrEqual(mayBegin ? 1 : 0)
  }
})
