// 0.9.0 scripts that read `status`, `doctor` and the refusals of `hub init`.

import { chmodSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { QUICK_JAVA, ThreeHubs } from '../../../bench/support/three-hubs.ts'
import { buildDiskTools } from '../../hub/sick-machines/support/loop-disk.ts'
import { TODAY } from '../mixed-cluster.ts'
import { outputOf, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.9.0')

/** Returns the variables that let `slowDown` delay each `fsync` of a process by 1.1 s. */
function slowableDisk(stage: Stage) {
  const file = stage.path('sync-delay')
  return {
    env: { LD_PRELOAD: buildDiskTools(stage.path('')).slowSync, SLOW_SYNC_FILE: file },
    slowDown: () => stage.write('sync-delay', '1100'),
    repair: () => rmSync(file),
  }
}

/** Each finding makes `doctor` exit with code 1. A busy machine adds findings about latency, which do not count here. */
async function findingsOf(stage: Stage, bin: string = stage.bin): Promise<string[]> {
  const doctor = stage.spawn([process.execPath, bin, 'doctor', '--json'])
  await doctor.ended
  const checks: string[] = JSON.parse(doctor.stdout).findings.map(({ check }) => check)
  return [...new Set(checks)].filter(check => check !== 'latency')
}

program(
  'counts the workers of three hubs, and runs doctor while their disks stay slow',
  {
    tags: ['apache-zookeeper', 'cc'],
    old: { workers: '2', workersInJson: 2, findsDisk: false },
    today: { workers: '0', workersInJson: 2, findsDisk: true },
  },
  async stage => {
    await using hubs = new ThreeHubs()
    const disk = slowableDisk(stage)
    hubs.program = stage.bin
    Object.assign(hubs.env, QUICK_JAVA, disk.env)
    await hubs.serve()
    stage.env['CONCLAVE_CONNECT'] = hubs.url
    const { workers } = await eventually(async () => {
      const status = JSON.parse(await outputOf(stage.conclave('status --json')))
      return status.workers.length === 2 && status
    })
    const status = await outputOf(stage.conclave('status'))
    await using cluster = await (await stage.library()).connectCluster({ connect: hubs.url })
    disk.slowDown()
    // In both releases, ZooKeeper drops a follower after 2.5 s. Two slow writes in a row leave only 0.3 s of that.
    for (let write = 0; write < 12; write++)
      await cluster.zk
        .create(`/write-${write}`)
        .catch(error => expect(error).toMatchObject({ code: 'CONNECTION_LOSS' }))
    const findsDisk = (await findingsOf(stage)).includes('disk')
    disk.repair()
    return { workers: /^workers +(\d+)/m.exec(status)![1], workersInJson: workers.length, findsDisk }
  },
)

program(
  "runs its own doctor and today's after one slow write of a single hub",
  { tags: ['cc'], both: [['disk'], ['disk']] },
  async stage => {
    const disk = slowableDisk(stage)
    Object.assign(stage.env, disk.env)
    await stage.hub()
    const { zk } = await stage.connect()
    disk.slowDown()
    await zk.create('/slow')
    disk.repair()
    return [
      await findingsOf(stage),
      await findingsOf(stage, join(TODAY, 'packages/conclave/bin/conclave.js')),
    ]
  },
)

// The only finding is that anyone may write to this server.
program('runs doctor while tasks wait for a queue leader', { both: ['acl'] }, async stage => {
  await stage.server()
  await (await stage.connect()).queue('mail').add('send', 'ann')
  return findingsOf(stage)
})

// The whole command needs root and systemd, so this runs only its check. test/deploy/hub-install.test.ts runs the command.
program(
  'looks for the words of hub init on a machine without Maven',
  { both: "fetching Apache ZooKeeper needs Maven, which this machine lacks: run 'apt-get install maven'" },
  async stage => {
    mkdirSync(stage.path('bin'))
    chmodSync(stage.write('bin/java', '#!/bin/sh\necho \'openjdk version "17"\' >&2\n'), 0o755)
    const cli = stage.checkout === TODAY ? 'cli/dist' : 'conclave/dist/cli'
    const check = join(stage.checkout, 'packages', cli, 'commands/hub/install/zookeeper.js')
    const script = stage.script(
      `import { checkZooKeeper } from ${JSON.stringify(check)}
      try { checkZooKeeper({ JAVA_HOME: process.cwd() }) } catch (error) { console.log(error.message) }`,
      { PATH: stage.path('bin'), MVNW_REPOURL: '' },
    )
    return (await outputOf(script)).replace(/, or .*/, '')
  },
)
