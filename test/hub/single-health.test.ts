import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'

test('hub - a single hub without its store stays ready, names the cause, and lets its operator repair it', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  const run = (...args: string[]) => conclave([...args, '--connect', operator])
  const read = async (path: string) => (await fetch(`${scene.hub.dashboard!.url}/api/v1/${path}`)).text()
  const isReady = async () => (await fetch(`http://127.0.0.1:${scene.hub.endpoint.port}/readyz`)).ok
  const store = join(scene.folder, 'store')
  expect((await run('store', 'set', store)).code).toBe(0)
  expect((await run('status')).stdout).toContain(
    'the cluster stops while this machine is down\n  hub  serves\n',
  )
  expect(JSON.parse(await read('cluster')).troubles).toEqual([])

  await scene.hub.close()
  expect((await run('doctor')).stdout).toContain('Start the hub, and check its address')
  renameSync(store, `${store}-lost`)
  await scene.start()
  await eventually(isReady)
  const cause = "he hub does not see the cluster's store"
  const [status, doctor] = await Promise.all([run('status'), run('doctor')])
  for (const text of [status.stdout, doctor.stdout, JSON.stringify(scene.log, ['message', 'remedy'])]) {
    expect(text).toContain(cause)
    expect(text).toContain("ring the store back, or choose another with 'conclave store set'")
  }
  expect(doctor.stdout).not.toContain('one more machine')
  expect(JSON.parse(await read('cluster')).troubles).toContainEqual(
    expect.objectContaining({ kind: 'hubUnhealthy', detail: expect.stringContaining(cause) }),
  )
  expect(await read('metrics')).toContain('conclave_hub_problems{hub="hub",check="store"} 1\n')

  expect(await run('store', 'set', `${store}-new`, '--abandon')).toMatchObject({ code: 0 })
  const { members } = (await (await scene.connect()).status()).hubs!
  expect(members).toMatchObject([{ state: 'serving' }])
  await eventually(async () => JSON.parse(await read('cluster')).hubs.members[0].problems.length === 0)
})
