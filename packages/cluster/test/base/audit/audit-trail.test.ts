import { ZooKeeper } from '@conclave/client'
import type { LogFields, Logger } from '@conclave/core'
import { eventually, InMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { AuditDuty } from '../../../src/base/audit/audit-duty.ts'
import { AuditTrail, MAX_WAITING_LINES } from '../../../src/base/audit/audit-trail.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import { encodeRecord } from '../../../src/base/znodes/record-format.ts'

async function start() {
  const server = await InMemoryServer.start()
  const zk = await ZooKeeper.connect(server.connectString, { sessionTimeoutMs: 40_000 })
  onTestFinished(() => zk.close().then(() => server.close()))
  const layout = new ClusterLayout('c')
  const lines: (LogFields & { readonly message: string })[] = []
  const logger: Logger = { log: (_level, message, fields) => void lines.push({ message, ...fields }) }
  return { server, zk, layout, logger, lines, trail: new AuditTrail(zk, layout, logger) }
}

test('audit trail - drops the oldest line only beyond the limit', async () => {
  const { zk, layout, trail } = await start()
  await zk.ensurePath(layout.root)
  await trail.record('job.pause', 'oldest')
  const create = () => zk.create(`${layout.audit}/`, null, { mode: 'persistentSequential' })
  await Promise.all(Array.from({ length: MAX_WAITING_LINES - 2 }, create))
  const hasOldest = async (): Promise<boolean> => (await zk.exists(`${layout.audit}/0000000000`)) !== null
  await trail.record('job.pause', 'last that fits')
  expect(await hasOldest()).toBe(true)
  await trail.record('job.pause', 'one more')
  expect([await hasOldest(), (await zk.exists(layout.audit))!.numChildren]).toEqual([
    false,
    MAX_WAITING_LINES,
  ])
})

test("audit trail - a line that cannot be stored goes to the process's own logger", async () => {
  const { trail, lines } = await start()
  await trail.record('job.pause', 'j')
  expect(lines).toMatchObject([
    { message: 'audit', subject: 'j' },
    { message: expect.stringContaining('may lack') },
  ])
})

test('audit duty - passes a damaged line and a newer one, and goes on in a new session', async () => {
  const { server, zk, layout, logger, lines, trail } = await start()
  await zk.ensurePath(layout.audit)
  for (const data of ['damaged', encodeRecord({}, 99)])
    await zk.create(`${layout.audit}/`, data, { mode: 'persistentSequential' })
  await using other = await ZooKeeper.connect(server.connectString, { sessionTimeoutMs: 40_000 })
  const duty = new AuditDuty({ zk: other, layout, logger })
  duty.start()
  await trail.record('job.pause', 'first')
  await eventually(async () => (await zk.exists(layout.audit))!.numChildren === 1)
  server.expireSession(other.session.sessionId)
  await trail.record('job.pause', 'second')
  await eventually(() => lines.length === 3)
  duty.close()
  expect(lines).toMatchObject([
    { message: 'an audit line is damaged' },
    { subject: 'first' },
    { subject: 'second' },
  ])
})
