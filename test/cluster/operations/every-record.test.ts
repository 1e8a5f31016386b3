// Damages and deletes each kind of record that a cluster stores. docs/reference/rules/recovery.md states what the table expects.

import { randomBytes } from 'node:crypto'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { ZooKeeper } from '@conclave/client'
import { findDamage, repairCluster } from '@conclave/cluster'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { all } from '../support/task-cluster.ts'

const ROOT = '/conclave/default'
const LATER = { delayMs: 86_400_000 }
const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 2, threads: 1 }
const noise = (bytes: number): string => randomBytes(bytes).toString('base64').slice(0, bytes)

/** `everywhere`: in the leader's log, in `status` and in `doctor`. `doctor`: no node reads the record by itself. */
type Named = 'everywhere' | 'doctor' | 'harmless'

interface Kind {
  /** Matches the paths of this kind below the cluster's root. The first one is harmed. */
  readonly paths: RegExp
  /** Picks among the paths by their data. */
  readonly containing?: string
  /** Absent for a folder without data. */
  readonly changed?: Named
  readonly missing: Named
  /** Matches the path in the report, if it is not the harmed one. */
  readonly namedAs?: RegExp
  readonly pauses?: readonly string[]
  readonly stopsQueues?: true
}

const both = (named: Named) => ({ changed: named, missing: named })
const LOST = both('everywhere')
const DERIVED = both('harmless')

const KINDS: Record<string, Kind> = {
  manifest: { paths: /^queues\/head$/, ...LOST },
  'spare of the manifest': { paths: /^queues\/pages\/spare-\d+$/, ...LOST },
  'page of tasks': { paths: /^queues\/pages\/\d+$/, containing: '"tickets"', ...LOST },
  'page of outcomes': { paths: /^queues\/pages\/\d+$/, containing: '"ended"', ...both('doctor') },
  'folder of pages': {
    paths: /^queues\/pages$/,
    changed: 'harmless',
    missing: 'everywhere',
    namedAs: /pages\//,
  },
  commit: { paths: /^queues\/log\/\d+\/\d+$/, containing: 'in the log', ...LOST, pauses: ['hit'] },
  'note about commits': {
    paths: /^queues\/pages\/log-\d+\.queues-\d+$/,
    changed: 'doctor',
    missing: 'harmless',
  },
  generation: { paths: /^queues\/log\/\d+$/, missing: 'everywhere', pauses: ['calm', 'hit', 'large'] },
  log: { paths: /^queues\/log$/, missing: 'everywhere', stopsQueues: true },
  'batch of the inbox': { paths: /^queues\/inbox\/.+$/, ...LOST, namedAs: /queues\/inbox/ },
  inbox: { paths: /^queues\/inbox$/, changed: 'harmless', missing: 'everywhere' },
  'usage of the queues': { paths: /^queues\/usage$/, ...DERIVED },
  'address of the leader': { paths: /^queues\/keeper$/, ...DERIVED },
  'folder of producers': { paths: /^queues\/producers$/, missing: 'harmless' },
  'record of a waiting job': { paths: /^jobs\/waiting$/, ...LOST },
  'record of a finished job': { paths: /^jobs\/(done|rich)$/, ...LOST },
  'inputs of a job': { paths: /^jobs\/\w+\/inputs\/\d+$/, ...both('doctor') },
  'results of a job': { paths: /^jobs\/done\/results\/\d+$/, ...both('doctor') },
  'rich results of a job': { paths: /^jobs\/rich\/results\/\d+$/, ...both('doctor') },
  'begun tasks of a job': { paths: /^jobs\/\w+\/begun$/, containing: 'workerId', ...both('doctor') },
  'failed attempts of a job': {
    paths: /^jobs\/waiting\/attempts-0$/,
    ...LOST,
    namedAs: /jobs\/waiting/,
  },
  // The servers count the lost children of a job, but do not name them.
  'mark of a waiting job': {
    paths: /^jobs\/waiting\/mark-.+$/,
    missing: 'everywhere',
    namedAs: /jobs\/waiting/,
  },
  'mark of a finished job': {
    paths: /^jobs\/(done|rich)\/mark-.+$/,
    missing: 'doctor',
    namedAs: /jobs\/done/,
  },
  'folder of inputs': { paths: /^jobs\/\w+\/inputs$/, missing: 'doctor' },
  'folder of results': { paths: /^jobs\/\w+\/results$/, missing: 'doctor' },
  'folder of jobs': { paths: /^jobs$/, missing: 'everywhere', namedAs: /jobs\// },
  schedule: { paths: /^schedules\/.+$/, ...LOST },
  'folder of schedules': { paths: /^schedules$/, missing: 'everywhere', namedAs: /schedules\// },
  'settings of the fleet': { paths: /^fleet$/, ...LOST },
  'part of a large value': { paths: /^value-copies\/.+\/\d+$/, ...both('doctor'), namedAs: /value-copies\// },
  'copy of a large value': { paths: /^value-copies(\/[^/]+)?$/, missing: 'harmless' },
  'mark of a folder of values': { paths: /^value-marks(\/.+)?$/, missing: 'harmless' },
  roster: { paths: /^roster(\/.+)?$/, missing: 'harmless' },
  counter: { paths: /^counter$/, ...DERIVED },
  'token of the leader': { paths: /^leader-token$/, ...DERIVED },
  'usage of the jobs': { paths: /^usage$/, ...DERIVED },
  'claims of task modules': { paths: /^module-claims$/, ...DERIVED },
  'plan of the fleet': { paths: /^plan$/, ...DERIVED },
  secret: { paths: /^secret$/, changed: 'everywhere', missing: 'harmless' },
  'seal of the secret': { paths: /^roster\/secret$/, ...DERIVED },
  'name of the folder of values': { paths: /^values$/, changed: 'everywhere', missing: 'harmless' },
  'copy of that name': { paths: /^identity$/, ...DERIVED },
  election: { paths: /^election$/, ...DERIVED },
  'audit lines that wait for a leader': { paths: /^audit(\/.+)?$/, missing: 'harmless' },
  'list of processes': { paths: /^(workers|agents|unreachable)$/, missing: 'harmless' },
}

const HARMS = {
  /** Changes the last digit or letter, which leaves most JSON well-formed. */
  async changed(zk: ZooKeeper, path: string): Promise<void> {
    const data = (await zk.getData(path)).data!
    data[Math.max(0, data.toString('latin1').search(/[\da-y][^\da-y]*$/))]! ^= 1
    await zk.setData(path, data)
  },
  missing: (zk: ZooKeeper, path: string) => zk.deleteRecursive(path),
}

const original = temporaryFolder()
/** The data of each znode, by its path below the root. */
const stored = new Map<string, string>()
afterAll(() => original.remove())

beforeAll(async () => {
  await using server = await EmbeddedServer.start({ dataDir: join(original.path, 'data'), port: 0 })
  const connect = server.connectString
  const node = await joinCluster({ ...NODE, connect, valuesFolder: original.path })
  const cluster = await connectCluster({ connect })
  const { zk } = cluster
  await (await cluster.queue('ended').add('echo', 1)).result()
  for (let count = 0; count < 5; count++) await cluster.queue('paged').add('echo', noise(250_000), LATER)
  await eventually(async () => (await zk.exists(`${ROOT}/queues/log/0`)) === null, { what: 'a fold' })
  await cluster.queue('hit').add('echo', 'in the log', LATER)
  await cluster.queue('calm').add('echo', 1, LATER)
  await cluster.queue('large').add('echo', noise(300_000), LATER)
  await all((await cluster.submit('echo', [100], { jobId: 'done', attempts: 1 })).results())
  await all((await cluster.submit('echo', [100n], { jobId: 'rich', encoding: 'rich' })).results())
  await cluster.submit('needsFile', [join(original.path, 'none')], { jobId: 'waiting', backoff: LATER })
  await cluster.schedule('yearly', '0 3 1 1 *', 'echo', 100)
  await cluster.scale(1)
  for (const path of [
    'jobs/waiting/attempts-0',
    'roster/jobs/waiting',
    'roster/schedules/yearly',
    'roster/fleet',
    'roster/queues',
    'roster/secret',
    'plan',
    'module-claims',
  ])
    await eventually(() => zk.exists(`${ROOT}/${path}`), { what: path })
  await node.close()
  await cluster.queue('late').add('echo', 1, LATER)
  await cluster.close()
  await using reader = await connectCluster({ connect })
  for await (const { path } of reader.zk.walk(ROOT))
    stored.set(path.slice(ROOT.length + 1), String((await reader.zk.getData(path)).data))
  expect(await findDamage(reader.zk, 'default')).toEqual([])
})

test('kinds of records - the table has all that a cluster stores', () => {
  const isListed = (path: string): boolean => Object.values(KINDS).some(({ paths }) => paths.test(path))
  // Whoever removes the first removes the cluster. The second has a test of its own.
  expect([...stored.keys()].filter(path => !isListed(path))).toEqual(['', 'queues'])
})

test('the folder of the queues that is missing - is named, and new queues work', async () => {
  await using folder = temporaryFolder()
  cpSync(original.path, folder.path, { recursive: true })
  await using server = await EmbeddedServer.start({ dataDir: join(folder.path, 'data'), port: 0 })
  const connect = server.connectString
  await using cluster = await connectCluster({ connect })
  await cluster.zk.deleteRecursive(`${ROOT}/queues`)
  await using _node = await joinCluster({ ...NODE, connect, valuesFolder: folder.path })
  const loss = {
    path: `${ROOT}/queues`,
    problem: 'is missing',
    lost: 'the tasks and settings that all queues had',
  }
  const task = await cluster.queue('other').add('echo', 2, LATER)
  expect(await eventually(async () => (await cluster.status()).damage)).toEqual([loss])
  expect(await repairCluster(cluster.zk, 'default')).toEqual([loss])
  expect(await findDamage(cluster.zk, 'default')).toEqual([])
  await task.runNow()
  expect(await task.result()).toBe(2)
})

const CASES = Object.entries(KINDS).flatMap(([name, kind]) =>
  (['changed', 'missing'] as const).flatMap(harm => (kind[harm] === undefined ? [] : { name, harm, kind })),
)

test.for(CASES)(
  '$name that is $harm - is named unless harmless, and the rest goes on',
  async ({ harm, kind }) => {
    await using folder = temporaryFolder()
    cpSync(original.path, folder.path, { recursive: true })
    await using server = await EmbeddedServer.start({ dataDir: join(folder.path, 'data'), port: 0 })
    const connect = server.connectString
    const [below] = [...stored]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .find(([path, data]) => kind.paths.test(path) && data.includes(kind.containing ?? ''))!
    const path = `${ROOT}/${below}`
    {
      await using vandal = await connectCluster({ connect })
      await HARMS[harm](vandal.zk, path)
    }
    const logs: string[] = []
    const logger = {
      log: (_level: string, _message: string, fields?: object) =>
        void logs.push(Object.values(fields ?? {}).join()),
    }
    await using node = await joinCluster({ ...NODE, connect, logger, valuesFolder: folder.path })
    const { cluster } = node
    const name = kind.namedAs ?? new RegExp(`${path}\\b`)

    expect(await all((await cluster.submit('echo', [1])).results())).toMatchObject([{ value: 1 }])
    const task = await cluster.queue('other').add('echo', 2)
    if (kind.stopsQueues === undefined) {
      expect(await task.result()).toBe(2)
      const paused = (await cluster.queues.list()).filter(({ settings }) => settings.isPaused)
      expect(paused.map(({ name }) => name).sort()).toEqual(kind.pauses ?? [])
    }
    if (kind[harm] === 'everywhere') {
      await eventually(async () => (await cluster.status()).damage?.some(each => name.test(each.path)), {
        what: 'status',
      })
      await eventually(() => logs.some(line => name.test(line)), { what: 'the log' })
    }
    const found = (await findDamage(cluster.zk, 'default')).map(each => each.path)
    expect(found).toEqual(
      kind[harm] === 'harmless' ? [] : expect.arrayContaining([expect.stringMatching(name)]),
    )

    await repairCluster(cluster.zk, 'default')
    expect(await findDamage(cluster.zk, 'default')).toEqual([])
    expect((await cluster.status()).damage).toBeUndefined()
    expect(await task.result()).toBe(2)
  },
)
