// Hubs go on after a deployment has removed their installation.

import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { checkBackup } from 'conclave/cluster'
import { expect, onTestFailed, test } from 'vitest'
import { ISOLATED_SDK } from '../../bench/support/s3-server.ts'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { assemble } from '../../scripts/assemble.mjs'
import { conclave, disposable } from './support/command.ts'

const PATIENCE = { timeoutMs: 120_000, everyMs: 200 }

/** Returns the path of the installed command. */
async function install(folder: string): Promise<string> {
  await assemble(folder)
  cpSync(new URL('../../package.json', import.meta.url), join(folder, 'package.json'))
  return join(folder, 'lib/conclave/dist/program/bin.js')
}

test('a hub without its files - saves, restores, shows its dashboard, and dials its first bucket', async () => {
  await using folder = temporaryFolder()
  const [release, data, backup, keys] = ['release', 'data', 'backup', 'keys'].map(name =>
    join(folder.path, name),
  )
  // Use a file of credentials, because the SDK loads a separate module to read it.
  writeFileSync(keys, '[default]\naws_access_key_id = key\naws_secret_access_key = secret\n')
  const env = { ...ISOLATED_SDK, AWS_SHARED_CREDENTIALS_FILE: keys, AWS_ACCESS_KEY_ID: '' }
  const args = [await install(release), 'hub', '--port', '0', '--data', data]
  await using hub = disposable(new TestProcess(process.execPath, args, { env, cwd: release }))
  await eventually(() => hub.stderr.includes('The hub serves'))
  rmSync(release, { recursive: true })

  const added = await conclave(['hub', 'secrets', 'add', 'ops', '--scope', 'operate', '--data', data])
  await using cluster = await connectCluster({ connect: added.stdout })
  const queue = cluster.queue('q')
  await queue.add('run')
  await cluster.backup(backup)
  await queue.add('run')
  await cluster.restore(backup, { force: true })
  expect(await queue.count()).toBe(1)
  const page = await fetch(/metrics are at (\S+)\.$/m.exec(hub.stderr)![1]!)
  expect(await page.text()).toContain('page.js')
  const bucket = `s3://bucket/prefix?endpoint=http://127.0.0.1:${await freePort()}`
  await expect(cluster.store.set(bucket)).rejects.toThrow('it refuses connections')
})

test(
  'three hubs without their files - restart their servers, elect, and take backups',
  { tags: ['apache-zookeeper'], timeout: 600_000 },
  async () => {
    await using hubs = new ThreeHubs()
    onTestFailed(() => void process.stderr.write(hubs.logs))
    Object.assign(hubs.env, QUICK_JAVA)
    hubs.program = await install(hubs.pathOf('release'))
    await hubs.serve()
    rmSync(hubs.pathOf('release'), { recursive: true })

    await using cluster = await connectCluster({ connect: hubs.env['CONCLAVE_OPERATOR']! })
    const queue = cluster.queue('q')
    await queue.work(() => 'done')
    for (const hub of HUBS) process.kill(hubs.serverPid(hub)!, 'SIGKILL')
    await hubs.quorumLeader()
    expect(await (await queue.add('run')).result()).toBe('done')

    const leader = await eventually(async () => (await cluster.status()).leader, PATIENCE)
    await hubs.kill(hubs.hosts.findIndex(host => leader.nodeId.startsWith(`hub@${host}:`)))
    expect(await (await queue.add('run')).result()).toBe('done')
    await cluster.backup(hubs.pathOf('backup'))
    expect((await checkBackup(hubs.pathOf('backup'))).lacks).toBeUndefined()
  },
)
