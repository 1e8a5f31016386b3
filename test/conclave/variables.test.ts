// Variables that must not reach a local cluster or a replica.

import { expect } from 'vitest'
import { type Stage, outputOf, printed, test } from '../support/stage.ts'

for (const variable of ['CONCLAVE_CONNECT', 'CONCLAVE_CLIENT_CONFIG'])
  test(`variables - startLocalCluster stays private despite ${variable}`, async ({ stage }) => {
    await stage.hub()
    const payment = await (await stage.connect()).queue('payments').add('charge')
    const file = stage.write('client.json', JSON.stringify({ connect: stage.connectString }))
    stage.write('stubs.js', "export const charge = () => 'stub'")
    const suite = stage.script(
      `
      const start = () => conclave.startLocalCluster({ tasks: new URL('stubs.js', import.meta.url), nodes: 1 })
      await (await start()).close()
      const local = await start()
      const cluster = await conclave.connectCluster({ connect: local.connect })
      console.log(await (await cluster.queue('payments').add('charge')).result())
      await cluster.close()
      await local.close()
      await new conclave.EmbeddedEngine(conclave.defaultDataFolder()).stop()`,
      variable === 'CONCLAVE_CONNECT' ? {} : { CONCLAVE_CONNECT: '', [variable]: file },
    )
    const result = await outputOf(suite)
    const warnings = suite.stderr.match(new RegExp(`ignores ${variable}.*local\\.connect`, 'g')) ?? []
    expect([result, (await payment.info()).state, warnings.length]).toEqual(['stub', 'waiting', 1])
  })

test('variables - startLocalCluster joins CONCLAVE_CONNECT only if it is passed', async ({ stage }) => {
  await stage.server()
  stage.write('tasks.js', 'export const one = () => 1')
  expect(
    await outputOf(
      stage.script(`
    for (const connect of [undefined, process.env.CONCLAVE_CONNECT]) {
      const local = await conclave.startLocalCluster({ tasks: new URL('tasks.js', import.meta.url), nodes: 1, connect })
      console.log(String(local.connect === process.env.CONCLAVE_CONNECT))
      await local.close()
    }
    await new conclave.EmbeddedEngine(conclave.defaultDataFolder()).stop()`),
    ),
  ).toEqual('false\ntrue')
})

async function readVariable(stage: Stage, line: string, flags: string = ''): Promise<unknown> {
  stage.write('variables', line)
  stage.write('tasks.js', 'export const read = name => process.env[name] ?? null')
  await printed(stage.conclave(`up -n 1 --tasks tasks.js --env-file variables ${flags}`), 'is up')
  return (await stage.connect()).call('read', line.split('=')[0])
}

test('variables - up keeps CONCLAVE_OPERATOR from its replicas', async ({ stage }) => {
  await stage.server()
  expect(await readVariable(stage, 'CONCLAVE_OPERATOR=secret')).toEqual(null)
})
