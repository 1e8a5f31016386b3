import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, joinCluster, Lock } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { fillDiskOf } from '../support/full-disk.ts'
import { BIN, startConclave } from '../support/conclave.ts'

const tasks = new URL('../cluster/support/queue-tasks.js', import.meta.url)

test('full disk of the server - nodes, adds, jobs and locks wait and go on, and everybody names the cause', async () => {
  await using folder = temporaryFolder()
  const connect = `127.0.0.1:${await freePort()}`
  const config = join(folder.path, 'zoo.cfg')
  const log = join(folder.path, 'log')
  writeFileSync(
    config,
    `dataDir=${folder.path}/data\ntickTime=200\nmaxSessionTimeout=40000\nadmin.enableServer=false\n`,
  )
  // The server's log is on the full disk, too.
  const serve = [process.execPath, BIN, 'server', '--config', config, '--port', connect.split(':')[1]!]
  const server = new TestProcess('sh', ['-c', 'exec "$@" 2>"$0"', log, ...serve])
  await using _server = { [Symbol.asyncDispose]: async () => void (await server.kill()) }
  const logs: string[] = []
  const logger = { log: (_level: string, message: string) => void logs.push(message) }
  const options = { connect, logger, sessionTimeoutMs: 40_000 }
  const start = () => joinCluster({ ...options, tasks, slots: 1, valuesFolder: folder.path })
  await using cluster = await eventually(() => connectCluster(options))
  await using leader = await start()
  await eventually(() => leader.role === 'leader')
  await using _worker = await start()
  const queue = cluster.queue('q')
  await (await queue.add('echo', 0)).result()
  const roles: string[] = []
  leader.on('role', ({ role }) => void roles.push(role))

  const makeRoom = fillDiskOf(server.pid)
  const added = queue.add('echo', 1).then(task => task.result())
  await eventually(() => logs.includes('the server refuses writes; its disk may be full'))
  const called = cluster.call('echo', 2, { durable: true, timeoutMs: 120_000 })
  const submitted = cluster.submit('echo', [3])
  const locked = new Lock(cluster.zk, '/lock').acquire()
  const patient = ['--connect', connect, '--session-timeout', '40s']
  const status = startConclave(['status', ...patient])
  onTestFinished(async () => void (await status.kill()))
  await eventually(() => status.stderr.includes(`${connect} (it refuses writes; its disk may be full)`))
  const doctor = startConclave(['doctor', '--json', '--connect', connect])
  onTestFinished(async () => void (await doctor.kill()))
  await doctor.ended
  expect(JSON.parse(doctor.stdout).findings).toContainEqual({
    check: 'disk',
    where: connect,
    problem: 'It refuses writes and new sessions, because its disk is full or has failed.',
    advice: 'Free some space on its disk. The server and the nodes then go on by themselves.',
  })
  makeRoom()

  expect(await Promise.all([added, called])).toEqual([1, 2])
  expect((await (await submitted).results().next()).value).toMatchObject({ value: 3 })
  await (await locked).release()
  expect(roles).toEqual([])
  expect(await queue.stats()).toMatchObject({ added: 2, succeeded: 2 })
  expect(readFileSync(log, 'utf8')).toMatch(/the disk accepts writes again.*EFBIG/)
})
