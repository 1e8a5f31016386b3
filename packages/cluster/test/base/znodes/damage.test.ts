import { expect, test } from 'vitest'
import { decodeDamage, decodeLosses, encodeDamage, totalsOf } from '../../../src/base/znodes/damage.ts'

const damage = (lost: string) => ({ path: '/page', problem: 'is missing', lost })

test('damage - the fields of a published list count, whatever its words', () => {
  const losses = [
    { ...damage('no harm'), isHarmless: true, tasks: 0 },
    { ...damage('nothing but 2 tasks'), isHarmless: false, tasks: 7 },
  ]
  const data = Buffer.from(encodeDamage(losses))
  expect(decodeLosses(data)).toEqual(losses)
  expect(decodeDamage(data)).toEqual(losses.map(({ lost }) => damage(lost)))
  expect(totalsOf(decodeDamage(data), data)).toEqual({ records: 2, tasks: 7 })
})

test('damage - a list of 0.5.0 gets its fields from the text', () => {
  const list = ['nothing, because it has changed no queue', '1 task (a) and 2 tasks on shelves in q'].map(
    damage,
  )
  expect(decodeLosses(Buffer.from(JSON.stringify(list)))).toMatchObject([
    { isHarmless: true, tasks: 0 },
    { isHarmless: false, tasks: 3 },
  ])
})
