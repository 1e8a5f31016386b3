import { existsSync } from 'node:fs'
import { eventually, FaultProxy, freePort, type TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { outputOf, printed } from '../../support/stage.ts'
import { OfflineScene, pidsOf } from './offline-scene.ts'
import { isRunning } from './scene.ts'

/** The hub stays silent, and the agent would wait for it without a timeout. So only the signal can end the agent. */
async function expectExit(agent: TestProcess, where: string): Promise<void> {
  process.kill(agent.pid, 'SIGTERM')
  await eventually(() => !agent.isRunning, { what: `the exit ${where}` })
  expect([0, 143]).toContain((await agent.ended).code)
  expect(pidsOf(agent).filter(isRunning)).toEqual([])
}

const STEPS = 12

test('agent - obeys SIGTERM wherever its hub falls silent during the start', async () => {
  await using scene = new OfflineScene()
  await scene.hub()
  const { host, hostname, port } = new URL(scene.connectString)
  const start = async (name: string) => {
    const proxy = scene.own(await FaultProxy.start({ host: hostname, port: Number(port) }))
    const program = await scene.program(name)
    return {
      proxy,
      agent: program.up({ CONCLAVE_CONNECT: scene.connectString.replace(host, proxy.connectString) }),
    }
  }
  const whole = await start('whole')
  await printed(whole.agent, 'The dashboard')
  const totalBytes = whole.proxy.passedBytes('toServer')
  whole.proxy.hold()
  await expectExit(whole.agent, 'after the start')
  for (let step = 0; step < STEPS; step++) {
    const { proxy, agent } = await start(`step${step}`)
    let isSilent = false
    proxy.after('toServer', Math.ceil((totalBytes * (step + 0.5)) / STEPS), () => {
      proxy.hold()
      isSilent = true
    })
    await eventually(() => isSilent || agent.stderr.includes('The dashboard'))
    await expectExit(agent, `at step ${step}`)
  }
})

test('agent - obeys SIGTERM while its ecosystem file hangs, and ends the evaluation', async () => {
  await using scene = new OfflineScene()
  scene.write(
    'apps.config.cjs',
    `require('fs').writeFileSync('pid', String(process.pid)); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)`,
  )
  const agent = scene.conclave('up apps.config.cjs')
  await eventually(() => existsSync(scene.path('pid')) && scene.read('pid') !== '')
  await expectExit(agent, 'during the evaluation')
  await eventually(() => !isRunning(Number(scene.read('pid'))))
})

test.each([false, true])(
  'agent - close ends a start that waits for the servers, with startOffline: %s',
  async startOffline => {
    await using scene = new OfflineScene()
    const script = scene.script(`const connect = '127.0.0.1:${await freePort()}'
    const agent = new conclave.Agent({ connect, outageMs: 3_600_000, nodes: 1, command: ['true'], startOffline: ${startOffline} })
    const starting = agent.start().catch(error => error.code)
    await agent.close()
    console.log(await starting, await agent.registered.catch(error => error.code))`)
    expect(await outputOf(script)).toBe('CLOSED CLOSED')
  },
)
