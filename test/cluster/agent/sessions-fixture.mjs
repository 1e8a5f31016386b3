// Opens sessions in many ways. Each one owns a znode of its name below `/<cluster>`.

import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { closeSession, ZooKeeper } from '@conclave/client'

const { CONCLAVE_CONNECT, CONCLAVE_CLUSTER, CONCLAVE_AGENT_LINK, SECURED } = process.env
const self = fileURLToPath(import.meta.url)
const open = ({ connect = CONCLAVE_CONNECT, ...options } = {}) =>
  ZooKeeper.connect(connect, { sessionTimeoutMs: 40_000, ...options })

async function own(name, zk) {
  await zk.ensurePath(`/${CONCLAVE_CLUSTER}`)
  await zk.create(`/${CONCLAVE_CLUSTER}/${name}`, String(process.pid), { mode: 'ephemeral' })
  return zk
}

const name = process.argv[2] ?? 'main'
if (name === 'main') {
  new Worker(self, { argv: ['thread'] })
  spawn(process.execPath, [self, 'child'], { detached: true })
  const env = { CONCLAVE_CONNECT, CONCLAVE_CLUSTER, CONCLAVE_AGENT_LINK, CONCLAVE_FAMILY: '' }
  spawn(process.execPath, [self, 'escaped'], { detached: true, env, stdio: 'ignore' })
  await (await own('detached', await open())).detach()
  await own('secured', await open(JSON.parse(SECURED)))
  const zk = await open()
  const renewed = new Promise(resolve => zk.on('state', ({ isNewSession }) => isNewSession && resolve()))
  await closeSession(CONCLAVE_CONNECT, zk.session)
  await renewed
  await own('renewed', zk)
}
await own(name, await open())
