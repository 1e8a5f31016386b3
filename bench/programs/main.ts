// Compares `conclave up --listen` with pm2's cluster mode, HAProxy and a bare proxy. Linux only.

import { setTimeout as sleep } from 'node:timers/promises'
import { isStillRunning } from '@conclave/core'
import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { Choice, readArguments } from '../arguments.ts'
import { measureDaily } from './daily.ts'
import { COPIES, startBareProxy, startConclave, startHaproxy, startPm2, type Front } from './fronts.ts'
import { failuresDuring, saturate, send, type Answer } from './loads.ts'
import type { ReleaseKind } from './site.ts'
import { measureThroughput, printRatios } from './throughput.ts'

const FREEZE_SECONDS = 75
/** pm2 keeps failing after a bad release, so both fronts get the same time. */
const BAD_RELEASE_SECONDS = 10
const BAKE_REQUESTS_PER_SECOND = 30
const OVERLOAD_CONNECTIONS = 2_000

const ROWS = { cpu, restart, releases, bake, kill, overload, freeze }
const { rows, rounds, seconds } = readArguments('npm run bench -- programs', {
  rows: new Choice(['daily', ...(Object.keys(ROWS) as (keyof typeof ROWS)[])] as const),
  rounds: 3,
  seconds: 5,
})

type Figures = Record<string, number>

/** Waits until all copies answer, and returns the pid of one. */
async function awaitCopies({ port }: Front): Promise<number> {
  const pids = new Set<number>()
  await eventually(async () => {
    const { status, body } = await send(port, false)
    return status === 200 && pids.add(Number(body)).size === COPIES
  })
  return [...pids][0]!
}

function byMethod(failures: readonly Answer[]): Figures {
  const gets = failures.filter(({ method }) => method === 'GET').length
  return { 'failed GETs': gets, 'failed POSTs': failures.length - gets }
}

function cpu(front: Front): Promise<Figures> {
  return measureThroughput(front, seconds)
}

async function restart(front: Front): Promise<Figures> {
  return byMethod(await failuresDuring(front.port, front.restart!))
}

async function releases(front: Front): Promise<Figures> {
  const { port, site, restart } = front
  const deploy = (kind: ReleaseKind): Promise<unknown> => {
    site!.link(kind)
    return restart!()
  }
  const good = await failuresDuring(port, () => deploy('good'))
  await awaitCopies(front)
  let command: Promise<unknown> | undefined
  const bad = await failuresDuring(port, () => {
    // Conclave's command exits with code 1.
    command = deploy('bad').catch(() => {})
    return sleep(1_000 * BAD_RELEASE_SECONDS)
  })
  await command
  await deploy('good')
  return { 'failed, good release': good.length, 'failed, bad release': bad.length }
}

/** The release passes its check, but fails all real requests. Both fronts first get a baseline. */
async function bake({ port, site, restart, bake: deploy = restart }: Front): Promise<Figures> {
  const act = async (): Promise<void> => {
    await sleep(1_000 * BAD_RELEASE_SECONDS)
    site!.link('failing')
    // Conclave's command exits with code 1.
    await Promise.all([deploy!().catch(() => {}), sleep(1_000 * BAD_RELEASE_SECONDS)])
  }
  const failures = await failuresDuring(port, act, BAKE_REQUESTS_PER_SECOND)
  site!.link('good')
  await restart!()
  return { 'failed, release that answers 500': failures.length }
}

async function kill({ port }: Front, victim: number): Promise<Figures> {
  return byMethod(await failuresDuring(port, () => process.kill(victim, 'SIGKILL')))
}

/** A copy also dies under the load. */
async function overload(front: Front, victim: number): Promise<Figures> {
  const load = saturate(front.port, '/slow', OVERLOAD_CONNECTIONS, seconds)
  await sleep(500 * seconds)
  process.kill(victim, 'SIGKILL')
  const { 200: served = 0, 503: shed = 0, ...others } = await load
  await awaitCopies(front)
  const failed = Object.values(others).reduce((sum, count) => sum + count, 0)
  return { served, shed, failed, 'failed afterwards': (await failuresDuring(front.port, () => {})).length }
}

async function freeze({ port }: Front, victim: number): Promise<Figures> {
  let [frozenAtMs, waited] = [0, 0]
  const failures = await failuresDuring(port, async () => {
    process.kill(victim, 'SIGUSR2')
    frozenAtMs = performance.now()
    for (; waited < FREEZE_SECONDS && isStillRunning({ pid: victim }); waited++) await sleep(1_000)
  })
  const isLeft = isStillRunning({ pid: victim })
  if (isLeft) process.kill(victim, 'SIGKILL')
  return {
    ...byMethod(failures),
    'last failure sent after s': ((failures.at(-1)?.sentAtMs ?? frozenAtMs) - frozenAtMs) / 1_000,
    'replaced after s': isLeft ? Infinity : waited,
  }
}

function mediansOf(runs: readonly Figures[]): Figures {
  const median = (name: string): number =>
    runs.map(run => run[name]!).sort((a, b) => a - b)[runs.length >> 1]!
  return Object.fromEntries(Object.keys(runs[0]!).map(name => [name, Math.round(median(name))]))
}

if (rows.includes('daily')) await measureDaily(rounds)
const frontRows = rows.filter(row => row !== 'daily')
const server = await EmbeddedServerProcess.start()
const fronts: Front[] = []
try {
  for (const start of frontRows.length === 0 ? [] : [startConclave, startPm2, startHaproxy, startBareProxy])
    fronts.push(await start(server.connectString))
  for (const row of frontRows) {
    const contenders = fronts.filter(front => row === 'cpu' || front.restart !== undefined)
    const runs = new Map(contenders.map(front => [front, [] as Figures[]]))
    const count = row === 'freeze' ? 1 : rounds
    for (let round = 0; round < count; round++)
      for (const [front, figures] of runs) figures.push(await ROWS[row](front, await awaitCopies(front)))
    console.log(`${row}: median of ${count}`)
    const medians = Object.fromEntries([...runs].map(([{ name }, figures]) => [name, mediansOf(figures)]))
    console.table(medians)
    if (row === 'cpu') printRatios(medians)
  }
} finally {
  await Promise.all(fronts.map(front => front.close()))
  await server.close()
}
