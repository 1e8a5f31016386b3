import { READ_ACL, ZooKeeper } from '@conclave/client'
import { processName } from '@conclave/core'
import { Config, readRejections } from '@conclave/recipes'
import { eventually, inMemoryServer } from '@conclave/testing'
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { rejectionReason } from '../../src/config/rejection-reason.ts'

const schema = z.object({ max: z.number() })

test('config rejections - a record lasts through a new session, until a valid version or the end of the watch', async () => {
  await using server = await inMemoryServer()
  await using zk = await ZooKeeper.connect(server.connectString)
  await using operator = await ZooKeeper.connect(server.connectString)
  const watch = await new Config(zk, 'app/limits', { schema }).watch()
  const config = new Config(operator, 'app/limits')
  for (const end of [() => config.set({ max: 1 }), () => config.delete(), () => watch.close()]) {
    const { version } = await config.set({ max: 'many' })
    const read = () => readRejections(operator, config.path, version)
    expect(await eventually(read)).toEqual({
      count: 1,
      processes: [{ process: processName(), reason: 'max: Invalid input: expected number' }],
    })
    server.expireSession(zk.sessionId!)
    await eventually(async () => (await read())?.count === 1)
    await end()
    await eventually(async () => (await read()) === undefined)
  }
})

test('config rejections - a denied record does not disturb the watch', async () => {
  await using server = await inMemoryServer()
  await using zk = await ZooKeeper.connect(server.connectString)
  await zk.create('/config-rejections', null, { acl: READ_ACL })
  const config = new Config(zk, 'a')
  await config.set({ max: 1 })
  await config.set({ max: 'many' })
  await using watch = await new Config(zk, 'a', { schema }).watch()
  expect([watch.current?.value.max, watch.problem?.code]).toEqual([1, 'CONFIG_INVALID'])
  await config.set({ max: 2 })
  await eventually(() => watch.current?.value.max === 2)
})

test.for([
  v.object({ key: v.literal('x'), pin: v.pipe(v.number(), v.maxValue(9)) }),
  type({ key: "'x'", pin: 'number < 9' }),
  z.object({
    key: z.number({ error: ({ input }) => `${JSON.stringify(input)} is bad` }),
    pin: z.string({ error: ({ input }) => `not ${String(input)}` }),
  }),
])('config rejections - the reason names the fields, and quotes no value (%#)', async each => {
  const value = { key: 'open "sesame"', pin: 4711 }
  const reason = rejectionReason((await each['~standard'].validate(value)).issues!, value)
  expect(reason).toMatch(/^key.*; pin/)
  expect(reason).not.toMatch(/sesame|4711/)
})
