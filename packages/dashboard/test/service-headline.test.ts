import { expect, test } from 'vitest'
import { serviceHeadlineOf } from '../src/overview/service-headline.ts'

const program = (name: string | null, more = {}) => ({ name, ready: 2, desired: 2, ...more })
const terms = [{ id: 'a:1' }, { id: 'a:2', fromMs: 0, tookOverInMs: 12 }]
const election = (more = {}) => ({
  path: '/elections/shop',
  candidates: 2,
  leader: { host: 'a', pid: 2 },
  terms,
  ...more,
})
const replicaNames = { 'a:1': { name: 'shop.0 on a' }, 'a:2': { name: 'shop.1 on a' } }

test.each<[object, object | undefined]>([
  [
    { programs: [program(null, { isPlainNodes: true })], elections: [election({ candidates: 0 })] },
    undefined,
  ],
  [
    {
      programs: [program('shop', { addresses: ['http://a:3000'] })],
      elections: [election()],
      replicaNames,
      atMs: 5,
    },
    {
      title: 'shop is up',
      address: 'http://a:3000',
      more: 'Replicas ready: 2 of 2. shop.1 on a leads shop, and took over from shop.0 on a in 12 ms.',
    },
  ],
  [
    { programs: ['a', 'b', 'c'].map(name => program(name, { addresses: ['x'] })) },
    { title: '3 programs are up', more: 'Replicas ready: 6 of 6.' },
  ],
  [
    { programs: [program('shop', { ready: 0, desired: 0, isStopped: true })] },
    { title: 'shop is stopped', more: 'Replicas ready: 0 of 0.' },
  ],
  [{ elections: [election()] }, { title: 'shop has a leader', more: 'a:2 leads shop.' }],
  [
    { elections: [election({ leader: null })] },
    { title: 'shop has no leader', more: 'shop is electing a leader.' },
  ],
])("headline - speaks of the user's service: %#", (view, headline) => {
  expect(serviceHeadlineOf({ atMs: 100_000, ...view })).toEqual(headline)
})
