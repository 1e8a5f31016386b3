import { OpCode } from '@conclave/protocol'
import { expect, test } from 'vitest'
import { fillersAfter, fits, fullnessOf } from '../src/ensemble/relay-rules.ts'

function request(opCode: number, bytes: number) {
  const frame = Buffer.alloc(bytes)
  frame.writeInt32BE(opCode, 8)
  return frame
}

test('relay - the servers are nearly full above the limit, and full above the reserve', () => {
  const figures = bytes =>
    `zk_approximate_data_size\t${bytes - 500}\nzk_znode_count\t1\nzk_watch_count\t0\nzk_num_alive_connections\t0`
  expect([1_000, 1_001, 1_400, 1_401].map(bytes => fullnessOf(figures(bytes), 1_000))).toEqual([
    'roomy',
    'nearly',
    'nearly',
    'full',
  ])
  expect(fullnessOf('This ZooKeeper instance is not currently serving requests', 1_000)).toBeUndefined()
})

test('relay - applications lose their writes before the leader does, and deletes always fit', () => {
  const requests = [
    request(OpCode.delete, 5_000),
    request(OpCode.create, 2_048),
    request(OpCode.setData, 2_049),
  ]
  const fitting = isApplication =>
    (['roomy', 'nearly', 'full'] as const).map(
      fullness => requests.filter(each => fits(each, fullness, isApplication)).length,
    )
  expect([fitting(true), fitting(false)]).toEqual([
    [3, 2, 1],
    [3, 3, 2],
  ])
})

test('relay - each 64 KiB of a request bring a filler', () => {
  expect([65_535, 65_536, 1_000_000].map(bytes => fillersAfter(Buffer.alloc(bytes)).length)).toEqual([
    0, 1, 15,
  ])
})

test('relay - the heartbeat of a short lease fits, unless it carries data', () => {
  const path = '/conclave-short-leases/heartbeat-1-2'
  const fitting = [-1, 1].map(dataBytes => {
    const frame = request(OpCode.setData, 100)
    frame.writeInt32BE(dataBytes, 16 + frame.write(path, frame.writeInt32BE(path.length, 12)))
    return fits(frame, 'full', true)
  })
  expect(fitting).toEqual([true, false])
})

test('relay - a revocation fits whatever its size', () => {
  const fitting = ['/conclave-hub', '/conclave-hup'].map(path => {
    const frame = request(OpCode.setData, 5_000)
    frame.write(path, frame.writeInt32BE(path.length, 12))
    return fits(frame, 'full', true)
  })
  expect(fitting).toEqual([true, false])
})
