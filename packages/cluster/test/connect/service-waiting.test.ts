// @module-tag ci

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  acceptAgentLinks,
  AGENT_LINK_VARIABLE,
  AGENT_VERDICTS_VARIABLE,
  agentVerdict,
  awaitAgentVerdict,
} from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, onTestFinished, test as testOnce, vi } from 'vitest'
import { test } from './both-transports.ts'
import { serviceScene, textOf } from './service-scene.ts'

const POST = { method: 'POST' }

test('fetchLeader - waiting calls leave a resigning leader alone, and reach its successor', async () => {
  const scene = await serviceScene()
  const a = await scene.instance('a', ({ shop }) => shop.asLeader(() => 'a'))
  const stop = new AbortController()
  await new Promise(resolve => void a.shop.lead(resolve, { signal: stop.signal }))
  const b = await scene.instance('b')
  void b.shop.lead()
  const finish = await new Promise<() => void>(
    resolve => void a.shop.asLeader(() => new Promise<void>(resolve)),
  )
  stop.abort()
  const first = b.shop.fetchLeader('/first', POST)
  await eventually(() => a.seen.length >= 2)
  const calls = Array.from({ length: 200 }, () => b.shop.fetchLeader('/', POST))
  await eventually(() => a.seen.includes('POST /'))
  finish()
  expect(new Set(await Promise.all([first, ...calls].map(textOf)))).toEqual(new Set(['b']))
  expect(a.seen.length).toBeLessThan(100)
})

/** Only the calls of an open HTTP request are shed. */
async function inRequest(call: () => Promise<Response>): Promise<Response> {
  let result: Promise<Response> | undefined
  await using server = createServer((_request, response) => {
    result = call()
    void Promise.allSettled([result]).then(() => response.setHeader('connection', 'close').end())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  return result!
}

// A process connects to its agent only once.
testOnce(
  'waiting calls - for a corrupt shard or without a server, a new call fails at once only in a crowded replica',
  async () => {
    const links = await acceptAgentLinks({ onMessage() {}, onClose() {} })
    onTestFinished(() => links.close(0))
    vi.stubEnv(AGENT_LINK_VARIABLE, links.address).stubEnv(AGENT_VERDICTS_VARIABLE, '1')
    onTestFinished(() => void vi.unstubAllEnvs())
    const setCrowded = async (isCrowded: boolean): Promise<void> => {
      links.publish({ type: 'verdict', verdict: { state: 'ready', isVouched: true, isCrowded } })
      await awaitAgentVerdict()
      await eventually(() => agentVerdict()?.isCrowded === isCrowded)
    }
    const scene = await serviceScene()
    const cluster = await scene.connect()
    const call = () => inRequest(() => cluster.service('shop').fetchLeader('/', { ...POST, timeoutMs: 10 }))
    await setCrowded(true)
    await expect(call()).rejects.toMatchObject({ name: 'TimeoutError' })
    const owner = await scene.instance('a', () => shards.asOwner('key', () => {}), {
      logger: { log: () => {} },
    })
    const shards = owner.shop.shards(1, () => Promise.reject(new Error('corrupt')))
    const stop = new AbortController()
    const serving = shards.serve({ signal: stop.signal })
    await eventually(() =>
      expect(
        inRequest(() => cluster.service('shop').fetchOwner('key', '/', { timeoutMs: 200 })),
      ).rejects.toThrow('was not sent: the owner of shard 0 cannot load it'),
    )
    stop.abort()
    await Promise.all([serving, owner.cluster.close()])
    await scene.server.close()
    await eventually(() => cluster.zk.state !== 'connected')
    await expect(call()).rejects.toMatchObject({ code: 'SERVICE_UNAVAILABLE', outcome: 'not-applied' })
    await setCrowded(false)
    await expect(call()).rejects.toThrow('longer than 10 ms; no coordination server can be reached')
  },
)
