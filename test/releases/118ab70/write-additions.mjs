// Writes what 0.9.0 was the first to store.

import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { deploy, WRITTEN_ROOT } from '../25b5bb7/shop.mjs'
import * as earlier from '../25b5bb7/write-additions.mjs'
import { AS_WRITER, HUB_KEY, SETUP_ACCESS, urlOf } from '../data/hub-access.mjs'
import { handlers, load, open, prune, THREE_HUBS_ENV, withThreeHubs, writer } from '../data/writing-hubs.mjs'
import { until } from '../data/writing.mjs'
import { LARGE, LONG_MESSAGE, OFFLINE_UP } from './values.mjs'

const { release, folder } = writer
const bin = resolve(process.argv[2], 'packages/conclave/bin/conclave.js')
const hubs = await load('hub/dist/index.js')
const { PeerFolder } = await load('hub/dist/peers/peer-folder.js')

async function conclave(args, { cwd, env }) {
  const options = { cwd, env: { ...process.env, ...env, NODE_OPTIONS: AS_WRITER } }
  return (await promisify(execFile)(process.execPath, [bin, ...args], options)).stdout
}

async function startHub(dataDir) {
  const presets = { privateKey: HUB_KEY, secrets: hubs.parsePresets(SETUP_ACCESS, 'the preset') }
  const hub = await hubs.startHub({ dataDir, port: 0, cron: release.cron, presets })
  return { hub, connect: urlOf('setup', [`127.0.0.1:${hub.endpoint.port}`]) }
}

export async function writeAdditions(cluster, addresses) {
  await earlier.writeAdditions(cluster, addresses)
  const app = await release.connectCluster({ connect: urlOf('app', addresses) })
  for (const message of [{ id: 'tea' }, LONG_MESSAGE]) await app.topic('products').publish(message)
  await app.close()
}

/** Leaves `storeless-hubs`, with a large input and a large result, and `join-token`. */
export async function writeStorelessHubs() {
  await new PeerFolder(join(folder, 'storeless-hubs/0')).setPermission(true)
  await withThreeHubs('storeless-hubs', [], async addresses => {
    const cluster = await release.connectCluster({ connect: urlOf('setup', addresses), outageMs: 120_000 })
    const queue = await open(cluster, 'large')
    const worker = await queue.work({ echo: handlers.echo })
    await (await queue.add('echo', LARGE, { id: 'finished' })).result()
    await worker.close()
    await queue.add('echo', `${LARGE}!`, { id: 'waiting' })
    await cluster.close()
  })
  writeFileSync(join(folder, 'join-token'), await conclave(['hub', 'token'], { env: THREE_HUBS_ENV }))
}

/** Leaves a data folder in `markers` for each file that an installation or a migration leaves for the next start. */
export async function writeMarkers(cliFolder = 'conclave/dist/cli') {
  const { stagedBackupOf } = await load(`${cliFolder}/commands/hub/staged-backup.js`)
  const [permitted, staged, adopted] = ['permitted', 'staged', 'adopted'].map(name => join('markers', name))
  process.chdir(folder)
  await new PeerFolder(permitted).setPermission(true)

  const { hub, connect } = await startHub(adopted)
  const cluster = await release.connectCluster({ connect })
  await new release.Config(cluster.zk, 'limits', { author: 'ann' }).set({ max: 1 })
  await cluster.close()
  mkdirSync(staged)
  await hub.service.backup(resolve(stagedBackupOf(staged)), {})
  await hub.close()
  await prune(resolve(adopted), /^(version-2|conclave-server\.(secret|format))(\/|$)/)
  const peerFolder = new PeerFolder(adopted)
  peerFolder.create('a migration without a quorum')
  await peerFolder.adopt(0)
}

/** Leaves the folder `offline-agent`, with the plan and the saved log of a detached agent that ran two replicas. */
export async function writePlanAndLogs(up = OFFLINE_UP) {
  mkdirSync(WRITTEN_ROOT)
  const { hub, connect } = await startHub(join(WRITTEN_ROOT, 'hub'))
  const { cwd, env } = deploy(WRITTEN_ROOT, 'good')
  const options = { cwd, env: { ...env, CONCLAVE_CONNECT: connect } }
  try {
    await conclave(up.toSpliced(1, 0, '--detach'), options)
    await conclave(['scale', '--name', 'web', '2'], options)
    await until(async () => (await conclave(['logs', '--saved'], options)).includes('web.1 |'))
  } finally {
    await conclave(['down'], options)
    await hub.close()
  }
  // The agent's own log has the path of the release's checkout.
  const filter = path => /\.(agents|plan|apps)$|\.apps\//.test(path)
  const target = join(folder, 'offline-agent')
  cpSync(join(env.XDG_DATA_HOME, 'conclave/.agents'), target, { recursive: true, filter })
  // The entry has this machine's boot ID.
  for (const name of readdirSync(target, { recursive: true }).filter(each => each.endsWith('.json'))) {
    const text = readFileSync(join(target, name), 'utf8')
    writeFileSync(join(target, name), text.replace(/(?<="incarnation":")[^/]+/, 'another-boot'))
  }
  rmSync(WRITTEN_ROOT, { recursive: true })
}
