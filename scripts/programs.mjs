// Other people's programs for tests and benchmarks. `node scripts/programs.mjs NAME...` puts each into
// `.cache/programs/NAME`, without root. `run/COMMAND` in that folder starts one of its commands.

import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * `debian`, `conda`, `npm` and `go` name packages of Debian, conda-forge and npm, and modules of Go. `needs.mjs` provides the programs with
 * `isForTests`, and their names are tags for tests.
 */
export const PROGRAMS = {
  actionlint: { conda: ['actionlint'], isForTests: true },
  bullmq: { npm: ['bullmq@6.9.14', 'ioredis@6.2.0'], isForTests: true },
  bun: { npm: ['bun@1.5.0'], isForTests: true },
  compose: { conda: ['docker-compose'], isForTests: true },
  consul: { conda: ['consul'], isForTests: true },
  containers: { debian: ['buildah', 'containerd', 'containernetworking-plugins', 'debootstrap', 'runc'] },
  deno: { conda: ['deno'], isForTests: true },
  dig: { debian: ['bind9-dnsutils'], isForTests: true },
  frameworks: {
    npm: [
      '@hono/node-server@2.1.13',
      '@nestjs/common@12.9.0',
      '@nestjs/core@12.9.0',
      '@nestjs/platform-express@12.9.0',
      '@nestjs/platform-fastify@12.7.3',
      'express@5.3.0',
      'fastify@5.12.10',
      'hono@4.13.29',
      'koa@3.3.1',
      'reflect-metadata@0.2.2',
      'rxjs@7.8.2',
    ],
    isForTests: true,
  },
  gunicorn: { debian: ['gunicorn'], isForTests: true },
  haproxy: { debian: ['haproxy'], isForTests: true },
  // Only its source, which has its schemas.
  keda: { go: ['github.com/kedacore/keda/v2@v2.20.2'], isForTests: true },
  kubelet: { conda: ['kubernetes-node', 'coredns'] },
  kubernetes: {
    conda: ['kubernetes-helm', 'kubernetes-client', 'kubernetes-server', 'etcd'],
    isForTests: true,
  },
  nats: { debian: ['nats-server'] },
  nftables: { debian: ['nftables'], isForTests: true },
  'node-cron': { npm: ['node-cron@4.7.0'], isForTests: true },
  'node-20': { conda: ['nodejs=20'], isForTests: true },
  'node-22': { conda: ['nodejs=22'], isForTests: true },
  'node-24': { conda: ['nodejs=24'], isForTests: true },
  'node-26': { conda: ['nodejs=26'], isForTests: true },
  'npm-10': { npm: ['npm@10.9.11'], isForTests: true },
  'npm-11': { npm: ['npm@11.21.3'], isForTests: true },
  'npm-12': { npm: ['npm@12.2.3'], isForTests: true },
  opentelemetry: {
    npm: [
      '@opentelemetry/api@1.9.1',
      '@opentelemetry/instrumentation@0.223.3',
      '@opentelemetry/instrumentation-pg@0.76.0',
      'pg@8.23.1',
    ],
    isForTests: true,
  },
  'opentelemetry-http': {
    npm: [
      '@opentelemetry/api@1.9.1',
      '@opentelemetry/instrumentation-http@0.223.3',
      '@opentelemetry/instrumentation-undici@0.33.0',
      '@opentelemetry/sdk-trace-node@2.12.2',
    ],
    isForTests: true,
  },
  opentofu: { conda: ['opentofu'], isForTests: true },
  patroni: { debian: ['patroni', 'python3-consul', '^postgresql-(client-)?[0-9]+$'], isForTests: true },
  pg: { npm: ['pg@8.23.1'], isForTests: true },
  pm2: { npm: ['pm2@7.1.5'], isForTests: true },
  porcupine: { go: ['github.com/anishathalye/porcupine@v1.3.1'], isForTests: true },
  postgres: { debian: ['^postgresql-[0-9]+$'], isForTests: true },
  prometheus: { conda: ['prometheus'], isForTests: true },
  // conda-forge's Prometheus lacks promtool, and Debian's cannot discover targets with Consul.
  promtool: { debian: ['prometheus'], isForTests: true },
  rabbitmq: { conda: ['rabbitmq-server'] },
  redis: { debian: ['redis-server'], isForTests: true },
  seaweedfs: { conda: ['seaweedfs'], isForTests: true },
  'socket-io': { npm: ['socket.io@4.8.4', 'socket.io-client@4.8.4'], isForTests: true },
  // This release never calls an adapter's `init`.
  'socket-io-4-8-1': { npm: ['socket.io@4.8.1', 'socket.io-client@4.8.1'], isForTests: true },
  spin: { debian: ['spin'], isForTests: true },
  temporal: { conda: ['temporalio-cli'] },
  traefik: { conda: ['traefik'], isForTests: true },
  vault: { conda: ['vault'], isForTests: true },
  wrk: { debian: ['wrk'] },
  yjs: {
    npm: ['esbuild@0.28.2', 'lib0@0.2.121', 'ws@8.23.4', 'y-websocket@3.1.0', 'yjs@13.6.33'],
    isForTests: true,
  },
}

export const TEST_PROGRAMS = Object.keys(PROGRAMS).filter(name => PROGRAMS[name].isForTests)

export function folderOf(name) {
  return fileURLToPath(new URL(`../.cache/programs/${name}`, import.meta.url))
}

export function isProvided(name) {
  return existsSync(join(folderOf(name), 'run'))
}

/** The tool that fetches a program. */
export function toolOf(name) {
  if (PROGRAMS[name].npm !== undefined) return 'npm'
  if (PROGRAMS[name].go !== undefined) return 'go'
  return PROGRAMS[name].conda === undefined ? 'apt-get' : 'micromamba'
}

/** Returns whether the program is there. Says why if it is not. */
export function provide(name) {
  if (isProvided(name)) return true
  const [folder, tool] = [folderOf(name), toolOf(name)]
  if (spawnSync(tool, [tool === 'go' ? 'version' : '--version']).status !== 0) {
    console.error(`${name} is left out, because this machine has no ${tool}.`)
    return false
  }
  console.error(`Unpacking ${name} (${tool}) ...`)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(dirname(folder), { recursive: true })
  const [command, ...args] = fetchCommand(PROGRAMS[name], folder)
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8', maxBuffer: 64 << 20 })
  if (status === 0) writeStarters(folder, tool === 'apt-get' ? debianEnvironment(folder) : '')
  else console.error(`${stdout}${stderr}${name} is left out, because ${tool} has failed: see above.`)
  return status === 0
}

function fetchCommand({ debian, conda, npm, go }, folder) {
  if (go !== undefined) return ['env', `GOMODCACHE=${folder}`, 'go', 'mod', 'download', '-modcacherw', ...go]
  if (debian !== undefined)
    return [fileURLToPath(new URL('unpack-debian.sh', import.meta.url)), folder, ...debian]
  if (npm !== undefined)
    return ['npm', 'install', '--prefix', folder, '--ignore-scripts', '--no-audit', ...npm]
  return [
    'micromamba',
    'create',
    '--yes',
    '--prefix',
    folder,
    '--override-channels',
    '-c',
    'conda-forge',
    ...conda,
  ]
}

/** The starters use relative paths, so the folder can move. `run` appears last, and so marks a complete folder. */
function writeStarters(folder, environment) {
  const versions = namesIn(join(folder, 'usr/lib/postgresql'))
  const bins = [
    'bin',
    'sbin',
    'usr/bin',
    'usr/sbin',
    ...versions.map(each => `usr/lib/postgresql/${each}/bin`),
  ]
  const draft = join(folder, 'run.draft')
  mkdirSync(draft)
  for (const bin of bins) {
    for (const name of namesIn(join(folder, bin))) {
      const file = join(folder, bin, name)
      if (!existsSync(file) || !statSync(file).isFile()) continue
      const isPython =
        statSync(file).size < 1 << 20 && readFileSync(file, 'latin1').match(/^#! ?\/usr\/bin\/python3/)
      const python = existsSync(join(folder, 'usr/bin/python3'))
        ? '"$root/usr/bin/python3" '
        : '/usr/bin/python3 '
      const start = `exec ${isPython ? python : ''}"$root/${relative(folder, file)}" "$@"`
      const script = `#!/bin/sh\nroot=$(cd "$(dirname "$0")/.." && pwd)\n${environment}${start}\n`
      writeFileSync(join(draft, name), script, { mode: 0o755 })
    }
  }
  renameSync(draft, join(folder, 'run'))
}

function debianEnvironment(folder) {
  const libraries = ['lib', 'usr/lib'].flatMap(lib => [
    lib,
    ...namesIn(join(folder, lib)).flatMap(name => (name.includes('-linux-') ? [`${lib}/${name}`] : [])),
  ])
  const path = libraries.map(lib => `$root/${lib}`).join(':')
  return `export LD_LIBRARY_PATH="${path}" PYTHONPATH="$root/usr/lib/python3/dist-packages"\n`
}

function namesIn(folder) {
  return existsSync(folder) ? readdirSync(folder) : []
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const name of process.argv.slice(2)) {
    const isKnown = Object.hasOwn(PROGRAMS, name)
    if (!isKnown)
      console.error(`There is no program ${name}. Choose from: ${Object.keys(PROGRAMS).join(', ')}.`)
    if (!isKnown || !provide(name)) process.exitCode = 1
  }
}
