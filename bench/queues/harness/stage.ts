import { mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { cpuSecondsOfTree } from '../../cpu-time.ts'
import { Producer } from './producer.ts'
import type { Deployment, Pids, System } from './system.ts'

export const ROLES = ['server', 'leader', 'workers', 'producers'] as const

type Role = (typeof ROLES)[number]

/** The arguments of the command line that every row obeys. */
export interface Settings {
  /** The name of the row. */
  readonly row: string
  readonly seconds: number
  readonly turns: number
  /** The folder for CPU profiles. Empty: no profiles. */
  readonly profile: string
}

/** The options that each benchmark with a `Stage` has, with their defaults. */
export const TURN_OPTIONS = {
  /** The length of a turn. */
  seconds: 2,
  turns: 5,
  /** A folder for CPU profiles of Conclave's nodes and producers. */
  profile: '',
}

export interface Measured<T> {
  readonly value: T
  readonly seconds: number
  /** In the order of `ROLES`. */
  readonly cpuSeconds: readonly number[]
}

/** A running system with its producers. */
export class Stage<D extends Deployment = Deployment> implements AsyncDisposable {
  readonly system: System<D>
  readonly deployment: D
  readonly producers: readonly Producer[]
  /** The names of the completed warm-ups. */
  readonly warmUps = new Set<string>()
  readonly #profiles: string | undefined
  readonly #folder = temporaryFolder()

  private constructor(system: System<D>, deployment: D, producers: Producer[], profiles: string | undefined) {
    this.system = system
    this.deployment = deployment
    this.producers = producers
    this.#profiles = profiles
  }

  static async start<D extends Deployment>(
    system: System<D>,
    { row, profile }: Settings,
    processes = 1,
  ): Promise<Stage<D>> {
    const name = `${row} ${system.name}`.toLowerCase().replaceAll(/\W+/g, '-')
    const profiles = profile !== '' && system.name.startsWith('Conclave') ? resolve(profile, name) : undefined
    if (profiles !== undefined) mkdirSync(profiles, { recursive: true })
    const profiling = profiles === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profiles}`]
    const execArgv = [...(system.execArgv ?? []), ...profiling]
    const deployment = await system.start(execArgv)
    const producers = Array.from({ length: processes }, () => Producer.start(deployment, execArgv))
    return new Stage(system, deployment, await Promise.all(producers), profiles)
  }

  /** For the notes of the task `timed`. */
  get folder(): string {
    return this.#folder.path
  }

  get producer(): Producer {
    return this.producers[0]!
  }

  /** No process of the system may end during the work. */
  async measure<T>(work: () => Promise<T>): Promise<Measured<T>> {
    const pids = await this.#pids()
    const before = ROLES.map(role => cpuSecondsOfTree(pids[role]))
    const startMs = performance.now()
    const value = await work()
    const seconds = (performance.now() - startMs) / 1_000
    return { value, seconds, cpuSeconds: ROLES.map((role, i) => cpuSecondsOfTree(pids[role]) - before[i]!) }
  }

  async #pids(): Promise<Pids & { readonly producers: readonly number[] }> {
    return { ...(await this.deployment.pids()), producers: this.producers.map(({ pid }) => pid) }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const pids = await this.#pids()
    for (const producer of this.producers) await producer[Symbol.asyncDispose]()
    await this.deployment[Symbol.asyncDispose]()
    await this.#folder.remove()
    if (this.#profiles !== undefined) nameProfiles(this.#profiles, pids)
  }
}

/** Node.js names a profile `CPU.<date>.<time>.<pid>.<thread>.<number>.cpuprofile`. The main thread is 0. */
function nameProfiles(folder: string, pids: Readonly<Record<Role, readonly number[]>>): void {
  for (const file of readdirSync(folder)) {
    const [, , , pid, thread] = file.split('.')
    const role = ROLES.find(each => pids[each].includes(Number(pid)))
    if (role === undefined) continue
    renameSync(join(folder, file), join(folder, `${role}-${pid}-thread-${thread}.cpuprofile`))
  }
  console.log(`CPU profiles: ${folder}`)
}
