// Runs one ecosystem file with three web apps under both supervisors, and measures what an operator waits for each day.

import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { EmbeddedEngine } from 'conclave'
import { freePort, temporaryFolder } from '@conclave/testing'
import { THIS_BUILD } from '../cluster/builds.ts'
import { inCache, installLibraries } from '../queues/harness/install.ts'
import { PM2_OFFLINE } from './fronts.ts'
import { send } from './loads.ts'
import { APP } from './site.ts'

/** V8 returns the memory of a start only after about 30 seconds. */
const IDLE_SECONDS = 60
const STATUS_ROUNDS = 15
const FILE = 'ecosystem.config.js'

interface Supervisor {
  readonly ports: readonly number[]
  readonly command: (verb: 'up' | 'status' | 'down') => Promise<unknown>
  /** All its processes, without the apps. */
  readonly pids: () => readonly number[]
  readonly afterDown: () => Promise<void>
}

type Samples = Record<'first request ms' | 'status ms' | 'idle MB', number[]>

export async function measureDaily(rounds: number): Promise<void> {
  const folder = temporaryFolder()
  const supervisors = { Conclave: await conclave(folder.path), pm2: await pm2(folder.path) }
  const rows = Object.entries(supervisors).map(([name, supervisor]) => {
    const samples: Samples = { 'first request ms': [], 'status ms': [], 'idle MB': [] }
    return { name, supervisor, samples }
  })
  const down = async ({ command, afterDown }: Supervisor): Promise<void> => {
    await command('down')
    await afterDown()
  }
  try {
    // The first round fills the caches of both.
    for (let round = 0; round <= 2 * rounds + 1; round++)
      for (const { supervisor, samples } of rows) {
        if (round > 0) await down(supervisor)
        const timeMs = await timeToFirstRequest(supervisor)
        if (round > 1) samples['first request ms'].push(timeMs)
      }
    await sleep(1_000 * IDLE_SECONDS)
    for (const { supervisor, samples } of rows)
      samples['idle MB'].push(supervisor.pids().reduce((sum, pid) => sum + megabytesOf(pid), 0))
    for (let round = 0; round < STATUS_ROUNDS; round++)
      for (const { supervisor, samples } of rows) {
        const startMs = performance.now()
        await supervisor.command('status')
        samples['status ms'].push(performance.now() - startMs)
      }
  } finally {
    await Promise.all(rows.map(({ supervisor }) => down(supervisor)))
    await folder.remove()
  }
  const medianOf = (values: readonly number[]): number =>
    Math.round(values.toSorted((a, b) => a - b)[values.length >> 1]!)
  const mediansOf = (samples: Samples): object =>
    Object.fromEntries(Object.entries(samples).map(([key, values]) => [key, medianOf(values)]))
  console.log('daily: medians')
  console.table(Object.fromEntries(rows.map(({ name, samples }) => [name, mediansOf(samples)])))
}

/** The time until each of the three apps has served a request. */
async function timeToFirstRequest({ command, ports }: Supervisor): Promise<number> {
  const startMs = performance.now()
  const up = command('up')
  let hasFailed = false
  up.catch(() => (hasFailed = true))
  for (const port of ports) while (!hasFailed && (await send(port, false)).status !== 200) await sleep(10)
  const timeMs = performance.now() - startMs
  await up
  return timeMs
}

async function writeApps(file: string): Promise<readonly number[]> {
  const ports = [await freePort(), await freePort(), await freePort()]
  const apps = ports.map((PORT, index) => ({ name: `app${index}`, script: APP, instances: 1, env: { PORT } }))
  writeFileSync(file, `module.exports = ${JSON.stringify({ apps })}`)
  return ports
}

function runner(
  bin: string,
  cwd: string,
  env: object,
  verbs: Record<string, readonly string[]>,
): Supervisor['command'] {
  return verb =>
    promisify(execFile)(process.execPath, [bin, ...verbs[verb]!], { cwd, env: { ...process.env, ...env } })
}

async function conclave(folder: string): Promise<Supervisor> {
  const [data, server] = [join(folder, 'data'), join(folder, 'server')]
  const env = { XDG_DATA_HOME: data, CONCLAVE_CONNECT: `embedded:${server}` }
  const verbs = { up: ['up', FILE, '--detach'], status: ['status'], down: ['down'] }
  return {
    ports: await writeApps(join(folder, FILE)),
    command: runner(join(THIS_BUILD, 'packages/conclave/bin/conclave.js'), folder, env, verbs),
    // The agent, the embedded server and the shell that guards each replica all have the variable.
    pids: () => pidsWith(`XDG_DATA_HOME=${data}`).filter(pid => !readProcess(pid, 'cmdline').includes(APP)),
    afterDown: () => new EmbeddedEngine(server).stop(),
  }
}

async function pm2(folder: string): Promise<Supervisor> {
  installLibraries('program-peers', 'bench/programs/peers/package.json')
  const home = join(folder, 'pm2')
  const verbs = { up: ['start', `pm2.${FILE}`], status: ['list'], down: ['kill'] }
  return {
    ports: await writeApps(join(folder, `pm2.${FILE}`)),
    command: runner(
      inCache('program-peers', 'node_modules/pm2/bin/pm2'),
      folder,
      { ...PM2_OFFLINE, PM2_HOME: home },
      verbs,
    ),
    pids: () => [Number(readFileSync(join(home, 'pm2.pid'), 'utf8'))],
    afterDown: async () => {},
  }
}

function readProcess(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch {
    return ''
  }
}

function pidsWith(variable: string): readonly number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter(pid => pid > 0 && readProcess(pid, 'environ').split('\0').includes(variable))
}

/** The proportional set size, which divides shared pages among their processes. */
function megabytesOf(pid: number): number {
  return Number(/^Pss: +(\d+)/m.exec(readProcess(pid, 'smaps_rollup'))![1]) / 1_024
}
