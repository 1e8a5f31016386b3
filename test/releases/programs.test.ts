// @module-tag release-0-6-0

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, startAgent } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { HUB_KEY, SETUP_ACCESS, urlOf } from './data/hub-access.mjs'
import { BIN } from '../support/conclave.ts'

const WORKER = fileURLToPath(new URL('../hub/support/two-connections.mjs', import.meta.url))
const SERVICE = { command: ['sleep', '600'], nodes: 2, health: () => ({ check: () => true }) }

async function openHub(release: 'old' | 'new') {
  const bins = { old: join(await builtRelease('eecf225'), 'packages/conclave/bin/conclave.js'), new: BIN }
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  const port = await freePort()
  const connect = urlOf('setup', [`127.0.0.1:${port}`])
  const start = (bin: string, args: string[], env: Record<string, string>): TestProcess => {
    const started = new TestProcess(process.execPath, [bin, ...args], { env })
    onTestFinished(async () => void (await started.terminate()))
    return started
  }
  const args = ['hub', '--data', folder.path, '--port', String(port), '--dashboard-port', '0']
  const hub = start(bins[release], args, { CONCLAVE_HUB_KEY: HUB_KEY, CONCLAVE_HUB_ACCESS: SETUP_ACCESS })
  await eventually(() => hub.stderr.includes('The hub serves'))
  const cluster = await connectCluster({ connect })
  onTestFinished(() => cluster.close())
  const up = (of: typeof release, words: string[]) =>
    start(bins[of], ['up', ...words], { CONCLAVE_CONNECT: connect })
  return { connect, cluster, up, folder: folder.path }
}

test('programs - a new hub wakes a 0.6.0 worker from zero, and spares the services beside it', async () => {
  const { connect, cluster, up, folder } = await openHub('new')
  await using named = await startAgent({ connect, ...SERVICE, name: 'web' })
  await using unnamed = await startAgent({ connect, ...SERVICE })
  await eventually(async () =>
    expect((await cluster.status()).programs).toMatchObject([{ ready: 2 }, { ready: 2 }]),
  )
  const changes: unknown[] = []
  for (const agent of [named, unnamed]) agent.on('node', event => changes.push(event))
  await cluster.scale({ min: 0, max: 1 })
  const worker = up('old', ['--', process.execPath, WORKER])
  await eventually(() => worker.stderr.includes('Ctrl-C ends it'))
  await (await cluster.queue('q').add('run', { name: 'a', file: folder })).result()
  await eventually(async () =>
    expect((await cluster.status()).programs).toMatchObject([{ desired: 3, ready: 3 }, { ready: 2 }]),
  )
  expect(changes).toEqual([])
})

test('programs - a 0.6.0 hub leaves a named agent alone, and refuses commands with a name', async () => {
  const { connect, cluster, up } = await openHub('old')
  await cluster.scale(3)
  const named = up('new', '--name web -n 1 --check true -- sleep 600'.split(' '))
  await eventually(() => named.stderr.includes('older than 0.7.0') && named.stderr.includes('Ctrl-C ends it'))
  await using _unnamed = await startAgent({ connect, ...SERVICE })
  await eventually(async () =>
    expect((await cluster.status()).agents.map(({ nodes }) => nodes.length)).toEqual([3]),
  )
  await expect(cluster.scale(1, { name: 'web' })).rejects.toMatchObject({ code: 'HUB_VERSION' })
  await expect(cluster.restart({ name: 'web' })).rejects.toMatchObject({ code: 'HUB_VERSION' })
  await cluster.restart({ trialMs: 0 })
  expect(named.stderr.match(/ is up /g)).toHaveLength(1)
})
