import type { LogLevel } from '@conclave/core'
import { encodeInstance } from '@conclave/discovery'
import { expect, test } from 'vitest'
import { readStatus } from '../../../src/operations/observe/status.ts'
import { submit } from '../../support/elected-leader.ts'
import { agentRecord } from '../../support/agent-records.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const CORRUPT = [
  '',
  'null',
  '[]',
  '{',
  '"text"',
  '{"id":1}',
  '{"__proto__":{"slots":1}}',
  Buffer.from([0x7b, 0xff]),
]

test('status - omits unreadable data, and shows everything else', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const job = await submit(coordination, 1)
  const payload = { slots: 2, tasks: ['tasks#work'], labels: [], pid: 7, host: 'h' }
  const place = { address: 'a', port: 1, sslPort: null, tags: [], zone: null, weight: 1 }
  const instance = { ...place, serviceName: 'workers', registeredAtMs: 0, status: 'up' } as const
  await zk.ensurePath(`${layout.root}/workers`)
  await zk.ensurePath(layout.agents)
  await zk.ensurePath(layout.election)
  await zk.create(`${layout.root}/workers/w`, encodeInstance({ ...instance, id: 'w', payload }))
  await zk.create(
    `${layout.agents}/a`,
    JSON.stringify(agentRecord({ host: 'h', nodes: ['w'], agentId: 'another' })),
  )
  for (const [i, data] of CORRUPT.entries()) {
    await zk.create(`${layout.jobs}/${i}`, data)
    await zk.create(`${layout.agents}/${i}`, data)
    await zk.create(`${layout.root}/workers/${i}`, data)
    const id = `payload-${i}`
    await zk.create(
      `${layout.root}/workers/${id}`,
      encodeInstance({ ...instance, id, payload: String(data) }),
    )
  }
  const lines: LogLevel[] = []
  const logger = { log: (level: LogLevel) => lines.push(level) }
  const status = await readStatus({ zk, layout, logger }, 'test')
  expect(status).toMatchObject({
    leader: null,
    workers: [{ nodeId: 'w', ...payload }],
    agents: [{ agentId: 'a', host: 'h' }],
    jobs: [{ id: job.id }],
  })
  expect(lines).toEqual(Array.from({ length: 4 * CORRUPT.length }, () => 'warn'))
})

test.each(CORRUPT)('status - a leader that describes itself as %j is unknown', async data => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const path = `${layout.election}/latch-0000000000`
  await zk.ensurePath(layout.election)
  await zk.create(path, null, { mode: 'ephemeral' })
  // A candidate is in office from its first write on.
  await zk.setData(path, data)
  expect((await readStatus({ zk, layout, logger: { log: () => {} } }, 'test')).leader).toBeNull()
})
