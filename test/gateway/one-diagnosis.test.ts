import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { connectCluster, joinCluster, startGateway } from 'conclave'
import { expect, test } from 'vitest'
import { TASKS } from '../hub/support/scene.ts'
import { runConclave } from '../support/conclave.ts'

const PATIENCE = { timeoutMs: 60_000 }

test(
  'diagnosis - status, doctor and the gateway agree on each kind, severity and remedy',
  { tags: ['ci'] },
  async () => {
    await using server = await EmbeddedServerProcess.start({
      settings: { 'fsync.warningthresholdms': 600_000 },
    })
    const connect = server.connectString
    await using node = await joinCluster({ connect, tasks: TASKS, slots: 1, threads: 1 })
    await using cluster = await connectCluster({ connect })
    await using gateway = await startGateway(cluster)
    const run = async (command: string) => {
      const { code, stdout } = await runConclave([command, '--json', '--connect', connect])
      return { code, ...JSON.parse(stdout) }
    }
    const untilAllShow = (...kinds: string[]) =>
      eventually(async () => {
        const { troubles } = await (await fetch(`${gateway.url}/api/v1/cluster`)).json()
        expect(troubles.map(({ kind }) => kind)).toEqual(kinds)
        const [status, doctor] = await Promise.all([run('status'), run('doctor')])
        const shown = troubles.map(({ kind, severity, remedy }) => ({ kind, severity, remedy }))
        expect(status).toMatchObject({ code: 0, problems: shown })
        // None of these problems changes the exit code. The open port does.
        expect(doctor.findings.filter(({ check }) => check !== 'acl')).toEqual([])
        expect(doctor.warnings ?? []).toMatchObject(
          shown.map(({ remedy, ...same }) => ({ ...same, advice: remedy })),
        )
        return troubles
      }, PATIENCE)
    await untilAllShow()

    await cluster.queue('small').configure({ maxBytes: 100_000 })
    await cluster.queue('small').add('unknown', 'x'.repeat(95_000))
    await using worker = await connectCluster({ connect })
    await worker.queue('failing').work({ fail: () => Promise.reject(new Error('on purpose')) })
    await cluster.queue('failing').add('fail', null, { attempts: 1 })
    await untilAllShow('queueFull', 'queueStalled', 'deadLetters')

    await worker.close()
    await node.close()
    expect(await untilAllShow('noLeader')).toMatchObject([{ severity: 'critical' }])
  },
)
