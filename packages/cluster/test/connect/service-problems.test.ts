// @module-tag ci

import { createServer } from 'node:http'
import { READ_ACL } from '@conclave/client'
import { readServiceProblems } from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { test } from './both-transports.ts'
import { readTrees } from '../../src/operations/backup/trees/read-trees.ts'
import { serviceScene } from './service-scene.ts'

const FOLDER = '/service-problems/shop'
const failWith = (fields: object) => () => Promise.reject(Object.assign(new TypeError('hunter2'), fields))

test('service problems - a rejected lead shows only while no candidate is left', async () => {
  const scene = await serviceScene()
  const [a, b] = [await scene.instance('a'), await scene.instance('b')]
  const { zk } = await scene.connect()
  await expect(a.shop.lead(failWith({ code: 'E_DATABASE' }))).rejects.toThrow('hunter2')
  const problem = { service: 'shop', kind: 'noLeader', error: { name: 'TypeError', code: 'E_DATABASE' } }
  await eventually(async () => expect(await readServiceProblems(zk)).toMatchObject([problem]))
  const [name] = (await zk.getChildren(FOLDER)).children
  expect(String((await zk.getData(`${FOLDER}/${name}`)).data)).not.toContain('hunter2')
  for await (const { path } of readTrees(zk, undefined)) expect(path).not.toContain('service-problems')

  await b.untilLeading()
  expect(await readServiceProblems(zk)).toEqual([])
  await b.cluster.close()
  expect(await readServiceProblems(zk)).toMatchObject([problem])
  await a.cluster.close()
  expect(await readServiceProblems(zk)).toEqual([])
})

test('service problems - a second lead and a graceful end write nothing', async () => {
  const scene = await serviceScene()
  const { cluster, shop } = await scene.instance('a')
  const { zk } = await scene.connect()
  const stop = new AbortController()
  const leading = shop.lead(undefined, { signal: stop.signal })
  await expect(shop.lead()).rejects.toThrow('already a candidate')
  await (await shop.fetchLeader('/')).text()
  stop.abort()
  await leading
  await cluster.close()
  await expect(shop.lead()).rejects.toThrow('closed')
  expect(await zk.exists('/service-problems')).toBeNull()
})

test('service problems - a service keeps its path, and a name or code that is prose stays out', async () => {
  const cluster = await (await serviceScene()).connect()
  const service = cluster.service('/apps/100%2F')
  await service.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  await expect(service.lead(failWith({ name: 'bad password x', code: 'x'.repeat(65) }))).rejects.toThrow()
  const [problem] = await eventually(async () => {
    const problems = await readServiceProblems(cluster.zk)
    return problems.length > 0 && problems
  })
  expect([problem!.service, problem!.error]).toEqual(['/apps/100%2F', { name: 'Error' }])
})

test('service problems - a refused write is harmless', async () => {
  const { cluster, shop, untilLeading } = await (await serviceScene()).instance('a')
  await cluster.zk.create('/service-problems', null, { acl: READ_ACL })
  await expect(shop.lead(failWith({}))).rejects.toThrow('hunter2')
  await untilLeading()
  expect(await (await shop.fetchLeader('/')).text()).toBe('a')
})

test('service problems - the reader skips foreign and newer records, and bounds the rest', async () => {
  const { zk } = await (await serviceScene()).connect()
  const failures = Array.from({ length: 50 }, (_, port) => ({ address: `host:${port}`, error: 7 }))
  await zk.ensurePath(FOLDER)
  await zk.ensurePath('/service-problems/%2F%2F/lead-1')
  await zk.create(`${FOLDER}/calls-1`, 'not JSON')
  await zk.create(`${FOLDER}/calls-2`, JSON.stringify({ format: 2, process: 'new:1', failures }))
  await zk.create(`${FOLDER}/calls-3`, JSON.stringify({ format: 1, process: 'a:1', failures }))
  await zk.create(`${FOLDER}/lead-1`, JSON.stringify({ format: 1, process: 'a:1', failures: [null] }))
  const problems = await readServiceProblems(zk)
  expect(problems.map(({ processes }) => processes)).toEqual(Array.from({ length: 10 }, () => ['a:1']))
})
