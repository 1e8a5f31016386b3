import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { startGateway } from 'conclave'
import { checkBackup } from 'conclave/cluster'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { hubScene } from '../hub/support/scene.ts'
import { BIN } from '../support/conclave.ts'
import { shell } from './support/guides.ts'

/** It holds three backups of 1 MB. */
function smallVolume() {
  const folder = temporaryFolder()
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=3700k', 'tmpfs', folder.path])
  return {
    path: folder.path,
    async [Symbol.asyncDispose]() {
      execFileSync('umount', ['--lazy', folder.path])
      await folder.remove()
    },
  }
}

const addMegabyte = cluster => cluster.queue('q').add('none', randomBytes(750_000).toString('base64'))

test(
  'backups - the chart deletes dead drafts and old backups to make room, but never the newest',
  { tags: ['root'] },
  async () => {
    await using volume = smallVolume()
    await using scene = await hubScene()
    const script = join(scene.folder, 'operate.mjs')
    writeFileSync(
      script,
      readText('deploy/helm/conclave/scripts/operate.mjs').replace('/backups', volume.path),
    )
    const CONCLAVE_CONNECT = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
    const env = { CONCLAVE_CONNECT, CONCLAVE_COMMAND: BIN, CONCLAVE_CLUSTER: 'default' }
    const backUp = async (): Promise<string> =>
      /is (\S+)\./.exec(await shell(`'${process.execPath}' ${script} back-up 48`, { env }))![1]!
    const draft = join(volume.path, '.unfinished-killed')
    mkdirSync(draft)
    writeFileSync(join(draft, 'part'), randomBytes(1_000_000))
    const hourAgo = new Date(Date.now() - 3_600_000)
    for (const path of [join(draft, 'part'), draft]) utimesSync(path, hourAgo, hourAgo)
    const cluster = await scene.connect()
    await addMegabyte(cluster)
    const first = [await backUp(), await backUp(), await backUp()]
    expect(readdirSync(volume.path)).toEqual(first)

    // The next backup is larger than expected.
    await addMegabyte(cluster)
    const larger = await backUp()
    expect(readdirSync(volume.path)).toEqual([first[2], larger])
    await expect(backUp()).rejects.toThrow('the volume cannot hold two backups')
    expect(readdirSync(volume.path)).toEqual([larger])
    await checkBackup(join(volume.path, larger, 'cluster.backup'))
  },
)

test(
  'backups - a hub goes on when its disk cannot hold all that it should keep',
  { tags: ['root'] },
  async () => {
    await using volume = smallVolume()
    await using scene = await hubScene({ backups: { folder: volume.path, everyMs: 1_000, kept: 48 } })
    await addMegabyte(await scene.connect())
    await eventually(
      () => scene.log.filter(({ bytes, file }) => file && Number(bytes) > 1_000_000).length > 3,
    )
    expect(scene.log.filter(({ level }) => level === 'error')).toEqual([])
  },
)

test('backups - each gateway reports the age of the last whole one', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connectAs('operate')
  const certificates = { lost: join(scene.folder, 'none.pem') }
  await using gateway = await startGateway(await scene.connectAs('read'), { certificates })
  const metrics = async (): Promise<string> => (await fetch(`${gateway.url}/api/v1/metrics`)).text()
  const age = async (): Promise<number> =>
    Number(/^conclave_backup_age_seconds (.*)/m.exec(await metrics())![1])
  expect(await age()).toBeGreaterThan(0)
  expect(await metrics()).toContain('conclave_certificate_expiry_timestamp_seconds{certificate="lost"} 0\n')

  await scene.hub.service.backup(join(scene.folder, 'draft'), { isDraft: true })
  expect(await cluster.zk.exists('/conclave/default/backups')).toMatchObject({ version: 0 })
  for (const source of [cluster, scene.hub.service]) {
    const startMs = Date.now()
    await source.backup(join(scene.folder, 'whole'))
    await eventually(async () => (await age()) * 1_000 <= Date.now() - startMs)
  }
  expect(await cluster.zk.exists('/conclave/default/backups')).toMatchObject({ version: 2 })
})
