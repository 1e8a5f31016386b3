import { expect, test } from 'vitest'
import { isRegistration, isWorkerMessage } from '../../src/hub/protocol/message-shapes.ts'

const resultOf = (end: string, more: unknown[] = []) => ({
  type: 'results',
  jobId: 'j',
  items: [[0, 1, end, 0.5, ...more]],
})
const parked = (request: object) =>
  JSON.stringify({ seen: 0, requests: [{ name: 'n', after: 0, ...request }] })
const ERROR = '{"name":"Error","message":"no"}'
const STEP = { kind: 'step', status: 'succeeded', runMs: 0 }
const CHILD = { queue: 'q', task: 't', attempts: 1 }
const WELCOME = { type: 'welcome', incarnation: 'i', slots: 1, tasks: [], labels: [], held: [] }

test.for([
  [resultOf('succeeded'), '1', resultOf('done'), '1'],
  [resultOf('succeeded'), ' {"hash":"h","bytes":1,"places":[]}', resultOf('succeeded'), ' {'],
  [resultOf('failed'), ERROR, resultOf('failed'), 'null'],
  [resultOf('returned'), 'null', resultOf('returned'), '{'],
  [resultOf('failed', [{ lines: [] }]), ERROR, resultOf('failed', [{}]), ERROR],
  [
    resultOf('parked'),
    parked({ ...STEP, value: 'rich:1' }),
    resultOf('parked'),
    parked({ ...STEP, value: '(' }),
  ],
  [
    resultOf('parked'),
    parked({ kind: 'child', child: CHILD, input: '1' }),
    resultOf('parked'),
    parked({ kind: 'child', child: { ...CHILD, needs: 1 }, input: '1' }),
  ],
  [
    { type: 'progress', jobId: 'j', items: [0] },
    '[1,null]',
    { type: 'progress', jobId: 'j', items: [0] },
    'null',
  ],
  [{ ...WELCOME, newer: 1 }, '', { ...WELCOME, held: [null] }, ''],
  [{ type: 'newer' }, '', { type: 'leaving', pool: 1 }, ''],
] as const)(
  'the message of a worker - %j with %s passes, and %j with %s does not',
  ([good, goodLine, bad, badLine]) => {
    expect([isWorkerMessage(good, [goodLine]), isWorkerMessage(bad, [badLine])]).toEqual([true, false])
  },
)

test('the registration of a worker - has well-formed queues', () => {
  const payload = { slots: 1, tasks: [], labels: [], pid: 1, host: 'h' }
  expect([payload, { ...payload, queues: [null] }].map(isRegistration)).toEqual([true, false])
})
