import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { ZooKeeper } from '@conclave/client'
import { ServiceRegistry } from '@conclave/discovery'
import { Barrier, LeaderElection, Lock } from '@conclave/recipes'
import { eventually, inMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'

const SERVICE = fileURLToPath(new URL('stopping-service.mjs', import.meta.url))

test.for([
  ['client', 0],
  ['node', 0],
  ['faulty', 1],
] as const)(
  'closeOnSignal - a %s service leaves, answers, hands over, and exits with %i',
  async ([kind, code]) => {
    await using server = await inMemoryServer()
    await using zk = await ZooKeeper.connect(server.connectString)
    const [request, leadership] = [new Barrier(zk, '/request'), new Barrier(zk, '/leadership')]
    await using provider = new ServiceRegistry(zk, '/services').provider('web')
    await Promise.all([request.set(), leadership.set(), new Lock(zk, '/taken').acquire(), provider.start()])
    const child = spawn(process.execPath, [SERVICE, server.connectString, kind])
    onTestFinished(() => void child.kill('SIGKILL'))
    const exit = once(child, 'close')
    const lines: string[] = []
    createInterface(child.stdout).on('line', line => lines.push(line))
    await eventually(() => lines.includes('leads') && provider.current.length === 1)
    const next = new LeaderElection(zk, '/web').campaign()
    const response = provider.fetch('/', { method: 'POST' })
    await eventually(() => lines.includes('request'))

    child.kill('SIGTERM')
    await eventually(() => provider.current.length === 0)
    expect(lines).toEqual(['leads', 'request'])
    await request.remove()
    expect(await (await response).text()).toBe('answer')
    await eventually(() => lines.includes('told to stop'))
    await leadership.remove()
    await next
    expect(await exit).toEqual([code, null])
    expect(lines).toEqual(['leads', 'request', 'own shutdown', 'told to stop', 'finished'])
  },
)
