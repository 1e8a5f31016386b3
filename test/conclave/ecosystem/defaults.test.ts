import { freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ask } from '../../cluster/agent/scene.ts'
import { printed } from '../../support/stage.ts'
import { fileOf, openHome, WEB } from './support.ts'

const CONNECTED = '.conclave/connected'
const ENVIRONMENT = `require('http').createServer((_, response) => response.end(JSON.stringify(process.env))).listen(process.env.PORT, '127.0.0.1')`

test('defaults - a detached agent gets them, and restarts beside an agent that turns them off', async () => {
  const [port, plainPort] = [await freePort(), await freePort()]
  const { ok, start, agentFiles } = openHome({ 'shop/web.js': ENVIRONMENT })
  await ok(`up --detach --name web -n 1 --listen ${port} -- node web.js`)
  expect(await ask(port, CONNECTED)).toBe('connected\n')
  expect([agentFiles('.plan').length, agentFiles('.json').length]).toEqual([1, 1])

  const off = '--no-rollback --no-start-offline --no-connected-path'
  await printed(start(`up ${off} --name web -n 1 --listen ${plainPort} -- node web.js`), 'Look at it with')
  expect(await ask(plainPort, CONNECTED)).toContain('CONCLAVE_COPY')
  await ok('restart --name web --trial 0')
})

test('defaults - an app gets them, and restart names the edits that need a new agent', async () => {
  const port = await freePort()
  const fileWith = (conclave: object): string =>
    `${fileOf({ script: 'web.js', instances: 1, env: { PORT: port, VERSION: 'env' }, conclave })}
    module.exports.deploy = { production: { env: { VERSION: 'deploy' } } }`
  const { ok, write } = openHome({ 'shop/web.js': WEB, 'shop/ecosystem.config.js': fileWith({}) })
  await ok('up ecosystem.config.js --env production --detach')
  expect([await ask(port), await ask(port, CONNECTED)]).toEqual(['deploy', 'connected\n'])

  write({ 'shop/ecosystem.config.js': fileWith({ connectedPath: false, startOffline: false }) })
  const { stderr } = await ok('restart ecosystem.config.js --trial 0')
  expect(await ask(port)).toBe('deploy')
  for (const key of ['connectedPath', 'startOffline'])
    expect(stderr).toContain(`conclave.${key} of web needs a new agent`)
})
