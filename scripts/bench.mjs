// Runs one benchmark: `npm run bench -- NAME [ARGUMENTS]`. docs/performance.md says what each measures.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { missingNeedsOf, provideNeeds } from './needs.mjs'
import { root } from './workspaces.mjs'

/** The program of each benchmark, below `bench/dist`. */
const PROGRAMS = {
  calls: 'queues/calls',
  chart: 'chart/main',
  client: 'client/main',
  cluster: 'cluster/main',
  failover: 'failover',
  hub: 'hub/main',
  inputs: 'inputs',
  'large-job': 'cluster/large-job',
  nodes: 'cluster/many-nodes',
  overhead: 'cluster/overhead',
  programs: 'programs/main',
  queues: 'queues/main',
  recipes: 'recipes/main',
  registry: 'registry/main',
  search: 'search/cost',
  server: 'server/main',
  services: 'service/main',
  shards: 'shards/main',
  startup: 'search/startup',
  steps: 'steps/main',
  topics: 'topics/main',
}
const WITH_APACHE_ZOOKEEPER = [
  'calls',
  'cluster',
  'failover',
  'hub',
  'large-job',
  'nodes',
  'queues',
  'recipes',
  'server',
  'steps',
]

/** These names install the systems that a benchmark compares. */
const PEERS = {
  'client:peers': [installIn('bench/client/peers')],
  'cluster:peers': [installIn('bench/cluster/peers'), ...unpacking('job-peers')],
}

const [name = '', ...args] = process.argv.slice(2)
const names = [...Object.keys(PROGRAMS), ...Object.keys(PEERS)]
if (!names.includes(name)) {
  console.error(`usage: npm run bench -- NAME [ARGUMENTS]\nNAME is one of: ${names.join(', ')}`)
  process.exit(2)
}

if (Object.hasOwn(PEERS, name)) PEERS[name].forEach(run)
else {
  run([process.execPath, 'scripts/ensure.mjs'])
  const needs = WITH_APACHE_ZOOKEEPER.includes(name) ? ['apache-zookeeper', 'curator-and-kazoo'] : []
  if (name === 'shards') needs.push('pg', 'postgres')
  if (name === 'topics') needs.push('redis', 'bullmq')
  await provideNeeds(needs.filter(need => missingNeedsOf([need]).length === 0))
  run([process.execPath, `bench/dist/${PROGRAMS[name]}.js`, ...args])
}

function run([command, ...words]) {
  const { status } = spawnSync(command, words, { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

function installIn(folder) {
  return ['npm', 'install', '--prefix', folder, '--no-save', '--no-package-lock']
}

/** Another benchmark may have unpacked the same packages. */
function unpacking(peers) {
  const folder = join(root, '.cache', peers)
  return existsSync(folder) ? [] : [[`scripts/unpack-${peers}.sh`, folder]]
}
