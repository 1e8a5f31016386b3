// Writes what 0.7.0 was the first to store. The scripts of later releases use it too.

import { handlers, load, open, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'
import * as earlier from '../eecf225/write-additions.mjs'

const { until } = writing
const { release, server } = writer

export async function writeAdditions(cluster, addresses) {
  await earlier.writeAdditions(cluster, addresses)
  await writeTargets(cluster)
  await writeFailedStep(cluster)
}

export async function writeTargets(cluster) {
  await cluster.scale(3, { name: 'web' })
  await cluster.scale({ min: 1, max: 8 }, { name: 'worker' })
}

/** Leaves a workflow that waits to retry its only step, and so keeps its deadline. */
async function writeFailedStep(cluster) {
  const queue = await open(cluster, 'steps')
  const worker = await queue.work({ retriesStep: handlers.retriesStep })
  const task = await queue.add('retriesStep', null, {
    id: 'failed',
    expiresAt: new Date('2200-01-01T00:00:00Z'),
  })
  await until(async () => (await task.info()).state === 'parked')
  await worker.close()
}

/** Leaves a rejection of a configuration and a candidate. Their session outlasts any test. */
export async function writeEphemeralRecords() {
  const { readRejections } = await load('recipes/dist/bundle.js')
  const options = { connect: server.connectString, cluster: 'programs', sessionTimeoutMs: writing.DAY_MS }
  const cluster = await release.connectCluster(options)
  const { zk } = cluster
  const validate = value =>
    typeof value.max === 'number' ? { value } : { issues: [{ path: ['max'], message: 'expected a number' }] }
  const schema = { '~standard': { version: 1, vendor: 'writer', validate } }
  const config = new release.Config(zk, 'app/limits', { author: 'ann' })
  await config.set({ max: 1 })
  await new release.Config(zk, 'app/limits', { schema }).watch()
  const { version } = await config.set({ max: 'many' })
  await until(() => readRejections(zk, config.path, version))
  await cluster.election('reports').campaign()
}
