// @module-tag ci

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ClusterNode } from '@conclave/cluster'
import { ServiceRegistry } from '@conclave/discovery'
import { Config, Lock } from '@conclave/recipes'
import { EmbeddedServerProcess, eventually, TemporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster, ZooKeeper } from 'conclave'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { commandsBelow, fullNameOf, makeProgram } from '../../packages/cli/dist/program.js'
import { outputSchemas } from '../../packages/cli/dist/commands/schema/output-schemas.js'
import { runConclave, startConclave } from '../support/conclave.ts'

// Every command with `--json` runs against a real cluster, and its output must match the schema that `conclave schema` prints.

const tasks = new URL('../cluster/support/tasks.js', import.meta.url)

let folder: TemporaryFolder
let server: EmbeddedServerProcess
let zk: ZooKeeper
let node: ClusterNode
let cluster: Cluster
let jobId: string
let toldJobId: string

beforeAll(async () => {
  folder = new TemporaryFolder()
  server = await EmbeddedServerProcess.start()
  vi.stubEnv('CONCLAVE_CONNECT', server.connectString)
  vi.stubEnv('EDITOR', 'echo more >>')
  zk = await ZooKeeper.connect(server.connectString)
  await zk.create('/a', 'text')
  await zk.create('/a/b')
  await zk.create('/c', 'x')
  await new Config(zk, 'app').set({ limit: 1 })
  await new Config(zk, 'app').set({ limit: 2 })
  await new Lock(zk, '/lock').acquire()
  void new Lock(zk, '/lock').acquire().catch(() => {})
  await new ServiceRegistry(zk, '/services').register({ serviceName: 'web', address: '127.0.0.1', port: 80 })
  node = await joinCluster({ connect: server.connectString, tasks, slots: 1 })
  cluster = await connectCluster({ connect: server.connectString })
  jobId = await runJob('double', [1, 'not a number'])
  toldJobId = await runJob('tells', [1])
  await deadLetter()
  await cluster.schedules.set('nightly', { times: '0 3 * * *', task: 'double', input: 1 })
  const address = { host: '127.0.0.1', clientPort: 1, quorumPort: 2, electionPort: 3 }
  mkdirSync(join(folder.path, 'ensemble'), { mode: 0o700 })
  writeFileSync(join(folder.path, 'ensemble', 'ensemble.json'), JSON.stringify([{ id: 1, ...address }]))
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await cluster.close()
  await node.close()
  await zk.close()
  await server.close()
  await folder.remove()
})

/** Returns the id of the finished job. */
async function runJob(task: string, inputs: readonly unknown[]): Promise<string> {
  const job = await cluster.submit(task, inputs)
  for await (const _ of job.outcomes());
  return job.id
}

/** Returns the id of a dead letter in the queue `numbers`. */
async function deadLetter(): Promise<string> {
  const task = await cluster.queue('numbers').add('double', 'not a number', { attempts: 1 })
  await task.result().catch(() => {})
  return task.id
}

async function toldTask(): Promise<string> {
  const task = await cluster.queue('told').add('tells', 1)
  await task.result()
  return task.id
}

/** Runs a command with `--json`, and returns its output. */
async function run(name: string, args: readonly string[]): Promise<string> {
  return (await runConclave([...name.split(' '), '--json', ...args])).stdout
}

/** Creates a znode with a child, and returns its path. */
async function createTree(path: string): Promise<string> {
  await zk.ensurePath(`${path}/child`)
  return path
}

async function createWithQuota(path: string): Promise<string> {
  await run('zk setquota', ['-n', '100', await createTree(path)])
  return path
}

/** Returns the file with the export of `/a`. */
async function exportTo(name: string): Promise<string> {
  const file = join(folder.path, name)
  await run('zk export', ['/a', '--output', file])
  return file
}

/** The arguments of each command. A command that uses something up gets a job or a znode of its own. */
const commands: Readonly<Record<string, () => readonly string[] | Promise<readonly string[]>>> = {
  'jobs list': () => [],
  'jobs show': () => [jobId],
  'jobs results': () => [jobId],
  'jobs logs': () => [toldJobId],
  'jobs pause': () => [toldJobId],
  'jobs resume': () => [toldJobId],
  'jobs retry': () => [toldJobId],
  'jobs cancel': () => [toldJobId],
  'jobs remove': async () => [await runJob('tells', [1])],
  backup: () => [join(folder.path, 'saved')],
  restore: async () => {
    await cluster.backup(join(folder.path, 'backup'))
    return [join(folder.path, 'backup'), '--cluster', 'restored', '--values-folder', folder.path]
  },
  'queues list': () => [],
  'queues show': () => ['numbers'],
  'queues add': () => ['numbers', 'double', '--input', '1'],
  'queues configure': () => ['limited', '--rate', '1/s', '--reset', 'concurrency'],
  'queues pause': () => ['paused'],
  'queues resume': () => ['paused'],
  'queues end-waits': () => ['paused'],
  'queues tasks': () => ['numbers'],
  'queues task': async () => [await deadLetter()],
  'queues logs': async () => [await toldTask()],
  'queues input': async () => [await deadLetter()],
  'queues result': async () => [await deadLetter()],
  'queues cancel': async () => [await deadLetter()],
  'queues change': async () => [await deadLetter(), '--priority', '1'],
  'queues remove-task': async () => [await deadLetter()],
  'queues run-now': () => ['--all', 'numbers'],
  'queues empty': () => ['numbers', '--dry-run'],
  'queues remove': () => ['numbers', '--dry-run'],
  'queues send': async () => [await deadLetter(), 'approved'],
  'queues find': () => ['order-17'],
  'queues errors': () => deadLetter().then(() => ['numbers']),
  'queues dead': () => ['numbers'],
  'queues retry': () => ['--all', 'numbers'],
  'queues discard': async () => [await deadLetter()],
  'schedules list': () => [],
  status: () => [],
  nodes: () => [],
  top: () => [],
  'top programs': () => [],
  locks: () => heldLock().then(() => []),
  'locks acquire': () => ['/shop', 'b', '--owner', 'ann', '--ttl', 'forever'],
  'locks extend': async () => [...(await heldLock()), '--ttl', '1h'],
  'locks release': heldLock,
  'locks release-all': () => ['/shop', '--owner', 'ann'],
  'locks unblock': () => [],
  'services list': () => [],
  'topics list': () => publish().then(() => []),
  'config list': () => [],
  'config get': () => ['app'],
  'config set': () => ['app', 'limit=3'],
  'config history': () => ['app'],
  'config rollback': () => ['app'],
  doctor: () => [],
  'store show': () => [],
  repair: () => ['--dry-run'],
  'server status': () => ['--data-dir', server.dataDir],
  'ensemble status': () => ['--data', join(folder.path, 'ensemble')],
  log: () => ['--with-data', server.dataDir],
  snapshot: () => ['--with-data', server.dataDir],
  'zk ls': () => ['-s', '/a'],
  'zk tree': () => [],
  'zk get': () => ['/a'],
  'zk stat': () => ['/a'],
  'zk create': () => ['/created', 'x'],
  'zk set': () => ['/c', 'y'],
  'zk edit': () => ['/c'],
  'zk sync': () => [],
  'zk getEphemerals': () => [],
  'zk getAllChildrenNumber': () => ['/a'],
  'zk export': () => ['/a', '--output', join(folder.path, 'exported')],
  'zk import': async () => [await exportTo('to-import'), '/copy'],
  'zk raise-tokens': () => [],
  'zk diff': () => [`${server.connectString}/a`],
  'zk getAcl': () => ['/a'],
  'zk setAcl': () => ['/a', 'world:anyone:cdrwa'],
  'zk addauth': () => ['digest', 'me:secret'],
  'zk whoami': () => [],
  'zk setquota': () => ['-n', '100', '/a'],
  'zk listquota': async () => [await createWithQuota('/listed')],
  'zk delquota': async () => [await createWithQuota('/limited')],
  'zk config': () => [],
  'zk version': () => [],
  'zk delete': async () => [`${await createTree('/parent')}/child`],
  'zk deleteall': async () => [await createTree('/tree')],
}

/** These commands run until Ctrl-C. */
const endless: Readonly<Record<string, readonly string[]>> = {
  'queues failures': ['numbers'],
  'queues events': ['numbers'],
  'services watch': ['web'],
  'services serve': ['--dns', '0'],
  'topics follow': ['news'],
  'config watch': ['app'],
  'zk addWatch': ['/a'],
}

/** An embedded server has no ensemble to change, and a single command has no watches to remove. */
const impossible = ['zk reconfig', 'zk removewatches']

async function publish(): Promise<void> {
  expect((await startConclave(['topics', 'publish', 'news', '1']).ended).code).toBe(0)
}

async function heldLock(): Promise<string[]> {
  const args = ['/shop', 'a', '--owner', 'ann']
  await run('locks acquire', [...args, '--ttl', '1h'])
  return args
}

function checkOutput(name: string, output: string): void {
  const isOneValue = /^[[{]\n/.test(output)
  const values = isOneValue ? [output] : output.trim().split('\n')
  for (const value of values.map(text => JSON.parse(text) as unknown)) {
    // `parse` leaves out what the schema does not know.
    expect(outputSchemas[name]!.parse(value), `the output of ${name}`).toEqual(value)
  }
}

test('json - every command with --json has a schema and is tested here', () => {
  const withJson = commandsBelow(makeProgram())
    .filter(command => command.options.some(({ long }) => long === '--json') && command.name() !== 'zk')
    .map(command => fullNameOf(command).replace('conclave ', ''))
  expect(Object.keys(outputSchemas).toSorted()).toEqual(withJson.toSorted())
  const tested = [...Object.keys(commands), ...Object.keys(endless), ...impossible]
  expect(tested.toSorted()).toEqual(Object.keys(outputSchemas).toSorted())
})

test.each(Object.keys(commands))('json - conclave %s prints what its schema says', async name => {
  const output = await run(name, await commands[name]!())
  if (name !== 'zk export') checkOutput(name, output)
})

test.each(Object.keys(endless))('json - conclave %s prints lines until Ctrl-C', async name => {
  const running = startConclave([...name.split(' '), '--json', ...endless[name]!])
  if (name.startsWith('queues')) await eventually(() => running.stderr.includes('Following')).then(deadLetter)
  if (name.startsWith('topics')) await eventually(() => running.stderr.includes('Following')).then(publish)
  await eventually(() => running.stdout.endsWith('\n'))
  process.kill(running.pid, 'SIGINT')
  await running.ended
  checkOutput(name, running.stdout)
})
