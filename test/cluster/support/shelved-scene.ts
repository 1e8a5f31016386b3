import { createHash, randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Cluster, JoinOptions } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'

export const NODE: Partial<JoinOptions> = {
  tasks: new URL('./restore-tasks.js', import.meta.url),
  slots: 4,
  threads: 1,
}

/** Enough for the shelves to begin. */
const TASKS = 200
const INPUT_BYTES = 200_000

/** The ids of tasks, and the results that they must have. */
export type Backlog = ReadonlyMap<string, string>

/** Fills the paused queue `q` until some tasks are in the store. One more task has a large input. */
export async function addBacklog(cluster: Cluster): Promise<Backlog> {
  const queue = cluster.queue('q')
  await queue.pause()
  // The leader applies the option `store` after its term has begun.
  await eventually(async () => (await cluster.store.get()).state !== 'none', { what: 'a store' })
  const countPages = async (): Promise<number> => (await cluster.store.get()).objects!.pages
  const before = await countPages()
  const sizes = [...Array<number>(TASKS).fill(INPUT_BYTES), 400_000]
  const inputs = sizes.map(bytes => randomBytes(bytes / 2).toString('hex'))
  const tasks = await queue.addMany(inputs.map(input => ({ task: 'digestOf', input })))
  await eventually(async () => (await countPages()) >= before + 5, { what: 'shelves' })
  return new Map(tasks.map(({ id }, at) => [id, createHash('sha1').update(inputs[at]!).digest('hex')]))
}

/** Lets tasks end until the store has outcomes. */
export async function addOutcomes(cluster: Cluster): Promise<Backlog> {
  // The outcomes must exceed two limits together. Up to 4 MiB stay in the log, and folded outcomes move to
  // the store only beyond 2 MiB.
  const inputs = Array.from({ length: 60 }, () => randomBytes(INPUT_BYTES / 2).toString('hex'))
  const tasks = await cluster.queue('done').addMany(inputs.map(input => ({ task: 'echo', input })))
  await Promise.all(tasks.map(task => task.result()))
  const isArchived = async (): Promise<boolean> => {
    const { data } = await cluster.zk.getData('/conclave/default/queues/head')
    return /pages\/\d+-\d+/.test(String(data))
  }
  await eventually(isArchived, { what: 'outcomes in the store' })
  return new Map(tasks.map(({ id }, at) => [id, inputs[at]!]))
}

/** Runs the queue, and checks the result of each task. */
export async function expectBacklog(cluster: Cluster, backlog: Backlog): Promise<void> {
  await cluster.queue('q').resume()
  const results = await Promise.all([...backlog.keys()].map(id => cluster.task(id).result()))
  expect(results).toEqual([...backlog.values()])
}

/** Returns the paths of the files in a folder of the cluster's store, oldest first. */
export async function filesOf(cluster: Cluster, folder = 'pages'): Promise<string[]> {
  const path = join((await cluster.store.get()).location!, folder)
  const names = existsSync(path) ? readdirSync(path) : []
  return names.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })).map(name => join(path, name))
}

/** Waits until the leader has listed these pages as unused. */
export function untilUnused(paths: readonly string[]): Promise<unknown> {
  const isListed = (path: string): boolean =>
    readFileSync(join(path, '../../held'), 'utf8').includes(`"pages/${basename(path)}"`)
  return eventually(() => paths.every(isListed), { what: 'unused objects' })
}
