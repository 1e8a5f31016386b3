import { ZooKeeper } from '@conclave/client'
import { nodePlatform, silentLogger } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import { eventually, inMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { Link } from '../../src/base/link/link.ts'
import { ClusterLayout, WORKERS_SERVICE } from '../../src/base/znodes/layout.ts'
import { Caller } from '../../src/calls/caller.ts'

test("caller - a hub cancels a departed node's last call before it closes the link", async () => {
  await using server = await inMemoryServer()
  await using zk = await ZooKeeper.connect(server.connectString)
  const { network, clock } = nodePlatform
  const heard: string[] = []
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, connection => {
    const link: Link = new Link(connection, clock, {
      onMessage: ({ type }) => {
        if (type === 'use') link.send({ type: 'ready', tasks: ['wait'], release: '0.10.0' })
        else heard.push(type)
      },
      onClose: () => heard.push('closed'),
    })
    link.start()
  })
  onTestFinished(() => listener.close())
  const layout = new ClusterLayout('default')
  const registration = await new ServiceRegistry(zk, layout.root).register({
    serviceName: WORKERS_SERVICE,
    address: '127.0.0.1',
    port: listener.endpoint.port,
    payload: { slots: 1, tasks: ['wait'], labels: [], pid: 1, host: 'a' },
  })
  // The node gets a grace period after it has left the registry. A clock that stands still keeps it from ending.
  const platform = { ...nodePlatform, clock: { ...clock, nowMs: () => 0 } }
  const source = { zk, layout, platform, logger: silentLogger, network: { open: async () => network } }
  const caller = new Caller(source as never)
  onTestFinished(() => caller.close())
  caller.hubNode = { id: 'hub', accept: () => {} }
  const [aborting, request] = [new AbortController(), { input: '1', attempts: 1, timeoutMs: Infinity }]
  const call = caller.call({ ...request, task: 'wait', signal: aborting.signal })
  await eventually(() => heard.length > 0)

  await registration[Symbol.asyncDispose]()
  await zk.sync()
  await zk.sync()
  aborting.abort()
  await expect(call).rejects.toMatchObject({ code: 'ABORTED' })
  await eventually(() => heard.includes('closed'))
  expect(heard).toEqual(['call', 'cancel', 'closed'])
})
