import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { eventually, freePort, type TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { startConclave } from '../support/conclave.ts'

function conclave({ connect }: TaskCluster, ...args: string[]): TestProcess {
  const command = startConclave([...args, '--connect', connect])
  onTestFinished(async () => void (await command.kill()))
  return command
}

test('leader that a producer cannot reach - its address is in the errors, in status and in doctor', async () => {
  // Nothing listens on the advertised address.
  await using scene = await TaskCluster.start({ host: '127.0.0.1', advertisedHost: '127.0.0.2' })
  const address = `127.0.0.2:${scene.nodes[0]!.endpoint.port}`
  const queue = scene.cluster.queue('q')
  const task = await queue.add('echo', 1)
  const [status, doctor] = [conclave(scene, 'status'), conclave(scene, 'doctor', '--json')]
  const result = conclave(scene, 'queues', 'result', task.id)
  await eventually(() => queue.stats({ timeoutMs: 200 }).catch(({ message }) => message.includes(address)))
  await expect(task.result({ timeoutMs: 200 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining(address),
  })
  await expect(queue.add('echo', 'x'.repeat(300_000))).rejects.toThrow(address)
  await Promise.all([status.ended, doctor.ended, eventually(() => result.stderr.includes(address))])
  expect(status.stdout).toContain(`this machine cannot reach it at ${address}`)
  expect(JSON.parse(doctor.stdout).findings).toContainEqual(
    expect.objectContaining({ check: 'reachability', where: address }),
  )
})

test('leader whose port swallows everything - results and calls name its address, and advise to open it', async () => {
  await using scene = await TaskCluster.start({ host: '127.0.0.1', advertisedHost: '127.0.0.2' })
  const { port } = scene.nodes[0]!.endpoint
  const sockets: Socket[] = []
  const silent = createServer(socket => void sockets.push(socket.on('error', () => {}))).listen(
    port,
    '127.0.0.2',
  )
  await once(silent, 'listening')
  onTestFinished(() => void (sockets.forEach(socket => socket.destroy()), silent.close()))
  const { cluster } = scene
  const task = await cluster.queue('q').add('echo', 1)
  const advice = new RegExp(`cannot reach .* at 127.0.0.2:${port} \\(.*\\); open that port`)
  // A call that times out before it has listed the nodes knows no address.
  const isAdvised = (ask: () => Promise<unknown>) =>
    eventually(() =>
      expect(ask())
        .rejects.toThrow(advice)
        .then(() => true),
    )
  await Promise.all([
    isAdvised(() => task.result({ timeoutMs: 200 })),
    isAdvised(() => cluster.call('echo', 1, { timeoutMs: 200 })),
    isAdvised(() => cluster.call('echo', 1, { timeoutMs: 200, durable: true })),
  ])
})

test('up --port - gives each node a free port of the range, and refuses a range that is too small', async () => {
  await using scene = await TaskCluster.start()
  const taken = createServer().listen(await freePort(), '127.0.0.1')
  await new Promise(resolve => taken.once('listening', resolve))
  onTestFinished(() => void taken.close())
  const first = (taken.address() as { port: number }).port
  const up = conclave(scene, 'up', '--nodes', '2', '--port', `${first}-${first + 20}`)
  const tooSmall = conclave(scene, 'up', '--nodes', '3', '--port', '7000-7001')
  const ports = await eventually(async () => {
    const { leader, workers } = await scene.cluster.status()
    const all = new Set([leader?.endpoint.port, ...workers.map(({ port }) => port)])
    return leader !== null && all.size === 2 && [...all]
  })
  expect(ports.filter(port => port! > first && port! <= first + 20)).toHaveLength(2)
  expect(await tooSmall.ended).toMatchObject({ code: 2 })
  expect(tooSmall.stderr).toContain('3 nodes need 3 ports, such as 7000-7002')
  await up.terminate()
})
