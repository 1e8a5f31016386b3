import { expect, test } from 'vitest'
import {
  decodeDamage,
  decodeLosses,
  encodeDamage,
  totalsOf,
  unreadable,
} from '../../../src/base/znodes/damage.ts'
import { fieldsInText } from '../../../src/base/znodes/old-damage.ts'
import { LOST } from '../../../src/queues/model/lost.ts'

const damage = (lost: string) => ({ path: '/page', problem: 'is missing', lost })

test('damage - the fields of a published list count, whatever its words', () => {
  const losses = [
    { ...damage('no harm'), isHarmless: true, isUnreadable: true, tasks: 0 },
    { ...damage('nothing but 2 tasks'), isNotInMemory: true, stops: 'all' as const, tasks: 7 },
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

test.each(Object.entries(LOST))(
  'damage - the text of the cost %s means its fields, as 0.5.0 reads it',
  (_, cost) => {
    expect({ lost: cost.lost, ...fieldsInText(damage(cost.lost)) }).toMatchObject(cost)
  },
)

test('damage - the text of an unreadable object means its field, as 0.5.0 reads it', () => {
  const problem = unreadable(new Error('EIO'))
  expect(fieldsInText({ ...problem, lost: '1 task' }).isUnreadable).toBe(problem.isUnreadable)
  expect(fieldsInText(damage('1 task')).isUnreadable).toBe(false)
})
