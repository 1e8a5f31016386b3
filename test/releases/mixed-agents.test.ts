// @module-tag release-0-7-0

import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease, RELEASES } from '../../scripts/releases.mjs'
import { ask, useScenes } from '../cluster/agent/scene.ts'

const open = useScenes()

const shop = (version: string): string => `
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
const server = createServer(({ url }, response) => {
  response.statusCode = url === '/health' && existsSync('sick-' + process.pid) ? 500 : 200
  response.end('${version} ' + process.pid)
}).listen(process.env.PORT, '127.0.0.1')
const shop = (await connectCluster({ closeOnSignal: true })).service(process.env.CONCLAVE_CLUSTER)
await shop.register(server, { noticeMs: 0, health: { check: () => true } })
await shop.lead()`

test.each([
  ['a 0.7.0 replica under this agent', true, /no trial as leader .* the old leader is older than 0\.8\.0/],
  [
    'this replica under a 0.7.0 agent',
    false,
    /no trial as leader, because the agent on \S+ is older than 0\.8\.0/,
  ],
])('mixed agents - %s serves, is checked, and restarts', async (_, isReplicaOld, warning) => {
  const old = await builtRelease(RELEASES['0.7.0'])
  const { conclave, cluster, name, path, write, copies, untilUp } = await open({ 'app/app.mjs': shop('one') })
  if (isReplicaOld) symlinkSync(join(old, 'node_modules'), path('app/node_modules'))
  const oldCommand = { program: join(old, 'packages/conclave/bin/conclave.js') }
  const port = await freePort()
  const flags = `--listen ${port} --check http://127.0.0.1:$PORT/health --check-interval 500ms`
  conclave(`up --name web -n 2 ${flags} -- node app.mjs`, { cwd: 'app', ...(isReplicaOld ? {} : oldCommand) })
  const [sick] = await untilUp(2)
  write(`app/sick-${sick!.pid}`, '')
  await untilUp(2, [sick!])
  const service = cluster.service(name)
  await eventually(
    async () => (await service.fetchAll('/')).length === 2 && (await copies()).some(({ leads }) => leads),
  )

  for (const [version, caller] of [
    ['two', {}],
    ['three', oldCommand],
  ] as const) {
    write('app/app.mjs', shop(version))
    const restart = conclave('restart --name web', caller)
    expect((await restart.ended).code, restart.stderr).toBe(0)
    if (caller !== oldCommand) expect(restart.stderr).toMatch(warning)
    const answers = [await ask(port), await (await service.fetchLeader('/')).text()]
    expect(answers.map(text => text.split(' ')[0])).toEqual([version, version])
  }
  const status = conclave('status', oldCommand)
  expect([(await status.ended).code, status.stdout]).toEqual([0, expect.stringContaining('2 of 2 ready')])
})

test('mixed agents - stop refuses under a 0.7.0 agent, and one that joins later is a problem', async () => {
  const old = { program: join(await builtRelease(RELEASES['0.7.0']), 'packages/conclave/bin/conclave.js') }
  const { conclave, cluster, agent, untilUp } = await open()
  await agent(['sleep', '600'], { name: 'web' })
  expect((await conclave('stop web').ended).code).toBe(0)
  conclave('up --name web -n 1 -- sleep 600', old)
  await untilUp(1)
  expect((await cluster.status()).programs).toMatchObject([
    { isStopped: true, problem: expect.stringContaining('older than 0.8.0') },
  ])
  expect((await conclave('start web').ended).code).toBe(0)
  await untilUp(2)
  const stop = conclave('stop web')
  expect([(await stop.ended).code, stop.stderr]).toEqual([2, expect.stringContaining('older than 0.8.0')])
})
