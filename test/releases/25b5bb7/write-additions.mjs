// Writes what 0.8.0 was the first to store.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { join, resolve } from 'node:path'
import * as earlier from '../1b21cb6/write-additions.mjs'
import { urlOf } from '../data/hub-access.mjs'
import { load, writer } from '../data/writing-hubs.mjs'
import { DAY_MS, until } from '../data/writing.mjs'
import { deploy, UP, WRITTEN_ROOT } from './shop.mjs'

const { release, server, folder } = writer
const bin = resolve(process.argv[2], 'packages/conclave/bin/conclave.js')

export async function writeAdditions(cluster, addresses) {
  await earlier.writeAdditions(cluster, addresses)
  await writeStoppedProgram(cluster, urlOf('app', addresses))
  const app = await release.connectCluster({ connect: urlOf('app', addresses) })
  await serveRooms(app)
  await app.close()
}

/** Leaves `web` with a committed restart and a stop. */
async function writeStoppedProgram(cluster, connect) {
  const { setProgramStopped } = await load('cluster/dist/index.js')
  const agent = await release.startAgent({ connect, name: 'web', nodes: 1, command: ['sleep', '600'] })
  await cluster.restart({ name: 'web', trialMs: 0 })
  await setProgramStopped(cluster.zk, 'default', 'web', true)
  await agent.close()
}

/** Serves four shards, of which the last cannot be loaded. */
async function serveRooms(cluster) {
  const rooms = cluster.service('rooms')
  const shards = rooms.shards(4, ({ shard }) => (shard === 3 ? fail() : shard))
  await rooms.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  void shards.serve()
  await until(() => cluster.zk.exists('/service-shards/rooms/failures/3'))
  return rooms
}

/** Leaves an owner of shards whose `lead` has rejected. Its session outlasts any test. */
export async function writeRunningService() {
  const options = { connect: server.connectString, cluster: 'programs', sessionTimeoutMs: DAY_MS }
  const cluster = await release.connectCluster(options)
  await (await serveRooms(cluster)).lead(fail).catch(() => {})
  await until(async () => (await cluster.zk.exists('/service-problems/rooms'))?.numChildren > 0)
}

function fail() {
  throw Object.assign(new RangeError('no'), { code: 'E_WRITER' })
}

/** Leaves the folder `agents`, with the files that outlast an agent that has rejected a release. */
export async function writeAgentFiles() {
  mkdirSync(WRITTEN_ROOT)
  const { cwd, env } = deploy(WRITTEN_ROOT, 'good')
  const options = { cwd, env: { ...process.env, ...env }, stdio: 'inherit' }
  const conclave = async (exitCode, ...args) => {
    const [code] = await once(spawn(process.execPath, [bin, ...args], options), 'exit')
    if (code !== exitCode) throw new Error(`conclave ${args[0]} has exited with code ${code}`)
  }
  try {
    await conclave(0, ...UP, '--detach')
    deploy(WRITTEN_ROOT, 'bad')
    await conclave(1, 'restart', '--name', 'web')
    // An entry and a log name a process and its machine.
    const filter = path => /\.(agents|json|data)$/.test(path)
    cpSync(join(env.XDG_DATA_HOME, 'conclave/.agents'), join(folder, 'agents'), { recursive: true, filter })
  } finally {
    await conclave(0, 'down')
    rmSync(WRITTEN_ROOT, { recursive: true })
  }
}
