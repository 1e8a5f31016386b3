import { MessageChannel } from 'node:worker_threads'
import { ConclaveError, UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { PortCalls, receiveError, sendError } from '../../src/node/handlers/port-calls.ts'

test('port calls - each gets its own answer, and a close rejects the open and all later ones', async () => {
  const { port1, port2 } = new MessageChannel()
  const served = {
    double: (n: number) => 2 * n,
    hang: () => new Promise(() => {}),
    fail: () => Promise.reject(new Error('no')),
  }
  new PortCalls(port2, served)
  const calls = new PortCalls<typeof served>(port1, {})
  const hanging = calls.call('hang', [])
  calls.tell('fail')
  expect(await Promise.all([calls.call('fail', []).catch(String), calls.call('double', [2])])).toEqual([
    'Error: no',
    4,
  ])
  calls.close()
  calls.close(new Error('a later reason'))
  await expect(hanging).rejects.toThrow('the node of the workers')
  await expect(calls.call('double', [1])).rejects.toMatchObject({ code: 'CLOSED' })
})

test.each([
  [new UsageError('why'), UsageError, 'UsageError', 'USAGE'],
  [Object.assign(new Error('why'), { code: 'EADDRINUSE' }), ConclaveError, 'Error', 'EADDRINUSE'],
  [new RangeError('why'), Error, 'RangeError', undefined],
  ['why', Error, 'Error', undefined],
])('port calls - %s keeps its name and its code', (thrown, ...expected) => {
  const error = receiveError(structuredClone(sendError(thrown))) as ConclaveError
  expect([error.constructor, error.name, error.code, error.message]).toEqual([...expected, 'why'])
})
