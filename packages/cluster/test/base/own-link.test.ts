import { expect, test } from 'vitest'
import { OwnLink } from '../../src/base/link/own-link.ts'

const settled = () => new Promise(resolve => process.nextTick(resolve))

function start(onMessage: (header: unknown) => void = () => {}) {
  const link = new OwnLink()
  const events: unknown[] = []
  link.start({ onMessage: () => {}, onClose: error => events.push(['first closed', error?.message]) })
  link.other.start({
    onMessage: (header, lines) => (events.push([header, lines]), onMessage(header)),
    onClose: error => events.push(['second closed', error?.message]),
  })
  return { link, events }
}

test('own link - delivers in order after the present callback, and then closes both ends', async () => {
  const { link, events } = start()
  link.sendLazily({ n: 1 })
  link.send({ n: 2 }, ['a'])
  link.destroy(new Error('enough'))
  link.send({ n: 3 })
  expect(events).toEqual([])
  await settled()
  await settled()
  expect(events).toEqual([
    [{ n: 1 }, []],
    [{ n: 2 }, ['a']],
    ['first closed', 'enough'],
    ['second closed', undefined],
  ])
})

test('own link - ends if a handler throws', async () => {
  const { link, events } = start(() => {
    throw new Error('broken')
  })
  link.send({ n: 1 })
  link.send({ n: 2 })
  await settled()
  await settled()
  expect(events).toEqual([
    [{ n: 1 }, []],
    ['second closed', 'broken'],
    ['first closed', undefined],
  ])
})
