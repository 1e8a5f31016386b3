import { hostname } from 'node:os'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { useScenes } from './scene.ts'

const open = useScenes()
const SLEEP = ['sleep', '600']
const PASSING = { health: () => ({ check: () => true }) }

test('named programs - scale and restart alone, and make up a lost agent', { tags: ['ci'] }, async () => {
  const { agent, cluster, untilUp } = await open()
  const start = (name?: string) => agent(SLEEP, { ...PASSING, name })
  const [web, lost, worker] = [await start('web'), await start('web'), await start('worker')]
  await expect(cluster.scale(2)).rejects.toThrow(/name the program to scale.*web, worker/)
  await expect(cluster.restart()).rejects.toThrow('name the program to restart')
  await expect(cluster.restart({ name: 'wbe' })).rejects.toThrow('the named programs are: web, worker')
  const unnamed = await start()
  await cluster.scale(3, { name: 'web' })
  await cluster.scale(2)
  await cluster.undrain('any')
  await lost.close()
  await untilUp(6)
  expect([web.size, worker.size, unnamed.size]).toEqual([3, 1, 2])
  await cluster.restart({ name: 'worker', trialMs: 0 })
  expect((await cluster.status()).programs).toMatchObject([
    { name: null, desired: 2, ready: 2, restarts: 0 },
    { name: 'web', desired: 3, ready: 3, restarts: 0 },
    { name: 'worker', desired: 1, ready: 1, restarts: 1, failures: 0, problem: undefined },
  ])
  await cluster.scale(null, { name: 'web' })
  await untilUp(4)
  await cluster.drain(hostname())
  await untilUp(0)
})

test('named programs - a backup has the targets, which can be repaired', async () => {
  const [saved, { cluster, conclave, name }] = [await open(), await open()]
  const long = 'w'.repeat(63)
  await expect(cluster.scale(1, { name: `${long}w` })).rejects.toThrow('1 to 63 letters')
  for (const program of ['web', long]) await saved.cluster.scale(3, { name: program })
  await cluster.scale(5, { name: long })
  await saved.cluster.backup(saved.path('backup'))
  await cluster.restore(saved.path('backup'))
  expect((await cluster.status()).programs).toMatchObject([
    { name: 'web', desired: 3, ready: 0, problem: 'no agent runs it' },
    { name: long, desired: 5 },
  ])

  const path = `/conclave/${name}/fleet/program-web`
  await cluster.zk.setData(path, '{"format":999}')
  await expect(cluster.scale(null, { name: 'web' })).rejects.toMatchObject({ code: 'NEWER_FORMAT' })
  await cluster.zk.setData(path, 'garbage')
  expect((await cluster.status()).damage).toMatchObject([{ lost: 'the target of the program web' }])
  await conclave('repair').ended
  expect((await cluster.status()).damage).toBeUndefined()
})

test('named programs - a crash loop is a problem until a good deployment, and a bad trial is none', async () => {
  const { agent: start, cluster, untilUp, path, write } = await open({ 'app.sh': 'sleep 600' })
  const agent = await start(['sh', path('app.sh')], { ...PASSING, name: 'web', overlap: true })
  const program = async () => (await cluster.status()).programs![0]!
  const [first] = await untilUp(1)
  write('app.sh', 'exit 3')
  await expect(cluster.restart({ name: 'web', trialMs: 60_000 })).rejects.toThrow('exit code 3')
  expect(await program()).toMatchObject({ ready: 1, failures: 0 })
  agent.signalCopy(first!.name, 'SIGKILL')
  await eventually(async () => expect((await program()).problem).toMatch(/crash loop: .* exit code 3/))
  write('app.sh', 'sleep 600')
  await cluster.restart({ name: 'web', trialMs: 0 })
  expect(await program()).toMatchObject({ ready: 1, problem: undefined })
})
