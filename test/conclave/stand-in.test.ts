import type { ClusterView } from '@conclave/gateway'
import { EmbeddedServerProcess, eventually, TestProcess } from '@conclave/testing'
import { joinCluster, startGateway } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { BIN } from '../support/conclave.ts'

const tasks = new URL('../cluster/support/tasks.js', import.meta.url)
const otherHost = new URL('./support/other-host.js', import.meta.url).href

test('stand-in - status and the gateway name it, and show the progress of jobs', async () => {
  await using server = await EmbeddedServerProcess.start()
  const connect = server.connectString
  const run = (...args: string[]) =>
    new TestProcess(process.execPath, ['--import', otherHost, BIN, ...args], {
      env: { CONCLAVE_CONNECT: connect },
    })
  const leader = run('join', '--id', 'a', '--session-timeout', '40s')
  onTestFinished(async () => void (await leader.terminate()))
  await eventually(() => leader.stderr.includes('a is the leader'))
  await using node = await joinCluster({ connect, nodeId: 'b', tasks, slots: 2, drainTimeoutMs: 0 })
  await using gateway = await startGateway(node.cluster)
  const view = async () => (await (await fetch(`${gateway.url}/api/v1/cluster`)).json()) as ClusterView
  await node.cluster.submit('failsOrWaits', [1, '/does/not/exist'], { attempts: 1 })
  await eventually(async () => (await view()).jobs[0]?.recorded === 1)

  process.kill(leader.pid, 'SIGKILL')
  await node.cluster.submit('failsOrWaits', [1, '/does/not/exist'], { attempts: 1 })
  await eventually(async () => (await view()).jobs.filter(({ recorded }) => recorded === 1).length === 2)
  expect((await view()).troubles!.map(({ title }) => title)).toEqual([
    'b stands in for the leader',
    'a has died',
    '2 tasks failed in 2 jobs',
  ])
  const [text, json] = [run('status'), run('status', '--json')]
  await Promise.all([text.ended, json.ended])
  expect(text.stdout).toContain('leader   b  stands in for a, which does not answer\n')
  expect(text.stdout.match(/running {2}1 of 2 tasks done, 1 failed/g)).toHaveLength(2)
  expect(JSON.parse(json.stdout)).toMatchObject({ leader: { nodeId: 'a' }, standIn: 'b' })
})
