import { freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ask } from '../../cluster/agent/scene.ts'
import { printed } from '../../support/stage.ts'
import { fileOf, openHome, WEB } from './support.ts'

const CONNECTED = '.conclave/connected'
const ENVIRONMENT = `require('http').createServer((_, response) => response.end(JSON.stringify(process.env))).listen(process.env.PORT, '127.0.0.1')`

test('defaults - a detached agent gets them, passes no version on, and restarts beside an agent without them', async () => {
  const [port, plainPort] = [await freePort(), await freePort()]
  const { ok, start, agentFiles } = openHome({ 'shop/web.js': ENVIRONMENT })
  await ok(`up --defaults 0.10 --detach --name web -n 1 --listen ${port} -- node web.js`)
  expect(await ask(port, CONNECTED)).toBe('connected\n')
  expect([agentFiles('.plan').length, agentFiles('.json').length]).toEqual([1, 1])
  expect(await ask(port)).not.toMatch(/CONCLAVE_\w*DEFAULTS|"0\.10"/)

  await printed(start(`up --name web -n 1 --listen ${plainPort} -- node web.js`), 'Look at it with')
  expect(await ask(plainPort, CONNECTED)).toContain('CONCLAVE_COPY')
  await ok('restart --name web --trial 0')
})

test('defaults - restart applies those of an edited file, and names the rest', async () => {
  const port = await freePort()
  const fileWith = (conclave: object): string =>
    `${fileOf({ script: 'web.js', instances: 1, env: { PORT: port, VERSION: 'env' }, conclave })}
    module.exports.deploy = { production: { env: { VERSION: 'deploy' } } }`
  const { ok, write } = openHome({ 'shop/web.js': WEB, 'shop/ecosystem.config.js': fileWith({}) })
  const up = await ok('up ecosystem.config.js --env production --detach')
  expect([await ask(port), up.stderr]).toEqual(['env', expect.stringContaining('preferDeployEnv')])

  write({ 'shop/ecosystem.config.js': fileWith({ defaults: '0.10' }) })
  const { stderr } = await ok('restart ecosystem.config.js --trial 0')
  expect(await ask(port)).toBe('deploy')
  for (const key of ['connectedPath', 'startOffline'])
    expect(stderr).toContain(`conclave.${key} of web needs a new agent`)
})
