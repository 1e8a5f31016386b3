// Measures queues beside BullMQ, Graphile Worker, Redis Streams and RabbitMQ, which it installs into `.cache`. Servers,
// leaders, workers and producers have their own processes. Needs Linux, Debian's packages, and micromamba for RabbitMQ.
//
//     npm run bench -- queues --only many,one --systems embedded,bullmq
//     npm run bench -- queues --only one-adds,rate-200 --against 0.7.0
//     npm run bench -- queues --only many --systems embedded --profile profiles
//     npm run bench -- queues --only backlog --systems embedded --stores folder --backlog 1000000
//     npm run bench -- queues --minutes 10

import { Choice, readArguments } from '../arguments.ts'
import { compare } from './harness/compare.ts'
import type { Comparison } from './harness/comparison.ts'
import { installed } from './harness/installed.ts'
import { comparePaired, PAIRED_TURNS } from './harness/paired.ts'
import { StagePool } from './harness/stage-pool.ts'
import { TURN_OPTIONS, type Settings } from './harness/stage.ts'
import type { System } from './harness/system.ts'
import { added, type AddedLoad } from './rows/added.ts'
import { awaited, measureColdStart } from './rows/awaited.ts'
import { measureBacklog } from './rows/backlog.ts'
import { bulk } from './rows/bulk.ts'
import { measureEndurance } from './rows/endurance.ts'
import { measureOutcomes } from './rows/outcomes.ts'
import { measureFirstAdd, measureIdle } from './rows/resting.ts'
import { rabbitMq, redisStreams } from './systems/brokers.ts'
import { bullMq } from './systems/bullmq.ts'
import { conclaveWith, isConclave, type Conclave } from './systems/conclave.ts'
import { graphileWorker } from './systems/graphile.ts'
import {
  handlers,
  handlersOnEnsemble,
  handlersOnHub,
  handlersOnThreeHubs,
  hubOf,
  threeHubsOf,
} from './systems/handlers.ts'
import { startStores, STORES } from './systems/stores.ts'

const TASKS = new URL('./tasks.js', import.meta.url)
/** The length of each turn after a pause. */
const BURST_SECONDS = 1
const SYSTEMS: Readonly<Record<string, System>> = {
  ...conclaveWith(TASKS),
  handlers,
  hub: handlersOnHub,
  'hub-with-reducer': {
    ...handlersOnHub,
    name: 'Conclave, with memory reducer',
    execArgv: ['--memory-reducer'],
  },
  'three-hubs': handlersOnThreeHubs,
  ensemble: handlersOnEnsemble,
  bullmq: bullMq('queues/peers/bullmq.mjs', 'always'),
  'bullmq-everysec': bullMq('queues/peers/bullmq.mjs', 'everysec'),
  graphile: graphileWorker({ batching: false }),
  'graphile-batching': graphileWorker({ batching: true }),
  streams: redisStreams,
  rabbitmq: rabbitMq(1),
  'rabbitmq-three': rabbitMq(3),
}

const ADD_ROWS = ['one-adds', 'rate-200', 'rate-2000', 'keyed', 'many-add', 'processes-add'] as const
const RESULT_ROWS = ['many', 'processes', 'one', 'bulk'] as const
const SHORT_ROWS = [...ADD_ROWS, 'first-add', 'idle', ...RESULT_ROWS] as const
const BACKLOG_PARTS = ['tasks', 'keys', 'outcomes'] as const
const ROWS = [...SHORT_ROWS, 'after-pause', 'cold', 'backlog', 'endurance'] as const
const hasOption = (name: string): boolean => process.argv.some(argument => argument.startsWith(`--${name}`))
const isPaired = hasOption('against')
const usualRows = isPaired ? [...ADD_ROWS, ...RESULT_ROWS] : SHORT_ROWS
const rowChoice = new Choice(ROWS, hasOption('minutes') ? ['endurance'] : usualRows)

const { only, systems, against, seconds, turns, pause, pauses, backlog, parts, stores, minutes, profile } =
  readArguments('npm run bench -- queues', {
    only: rowChoice,
    systems: new Choice(Object.keys(SYSTEMS), ['hub', 'embedded', 'bullmq', 'streams', 'rabbitmq']),
    /** Pairs this build's hub with these releases, built checkouts or systems. With `--systems three-hubs`, each build has three hubs. */
    against: '',
    ...TURN_OPTIONS,
    ...(isPaired && PAIRED_TURNS),
    /** The idle seconds before each round of the row `after-pause`, and the number of its rounds. */
    pause: 60,
    pauses: 5,
    /** The tasks and the outcomes of the row `backlog`. Its part `keys` has three tenths as many. */
    backlog: 10_000_000,
    parts: new Choice(BACKLOG_PARTS),
    stores: new Choice(STORES),
    /** The length of the row `endurance`, for each engine. */
    minutes: 10,
  })

await using pool = new StagePool()
const chosen = isPaired ? pairedWith(against.split(',')) : installed(SYSTEMS, systems)
const engines = chosen.filter(isConclave)
const queues = chosen.filter(({ kind }) => kind !== 'broker')

const run = (comparison: Comparison, among: readonly System[], settings: Settings): Promise<void> =>
  (isPaired ? comparePaired : compare)(comparison, among, settings, pool)
const adding = (title: string, load: AddedLoad) => (settings: Settings) =>
  run(added(title, load), chosen, settings)
const awaiting = (title: string, producers: number, processes: number) => (settings: Settings) =>
  run(awaited(title, { task: 'deliver', producers, processes }), queues, settings)

const rows: Record<(typeof ROWS)[number], (settings: Settings) => Promise<void>> = {
  'one-adds': adding('One producer, which awaits only its add', { producers: 1, processes: 1 }),
  'rate-200': adding('200 tasks per second', { perSecond: 200, processes: 1 }),
  'rate-2000': adding('2,000 tasks per second', { perSecond: 2_000, processes: 1 }),
  keyed: adding('The same with own ids, 1,000 order keys, and handlers that wait 5 ms', {
    perSecond: 2_000,
    work: { keys: 1_000, waitMs: 5 },
    processes: 1,
  }),
  'many-add': adding('100 producers, which await only their adds', { producers: 100, processes: 1 }),
  'processes-add': adding('The same in 20 processes', { producers: 100, processes: 20 }),
  'after-pause'(settings) {
    const burst = added(`One producer, after ${pause} s without tasks`, { producers: 1, processes: 1 })
    return run({ ...burst, pauseSeconds: pause }, chosen, {
      ...settings,
      seconds: BURST_SECONDS,
      turns: pauses,
    })
  },
  'first-add': settings => measureFirstAdd(chosen, settings, pool),
  idle: settings => measureIdle(chosen, settings, pool),
  many: awaiting('100 producers, each adds one task and awaits its result', 100, 1),
  processes: awaiting('100 producers in 20 processes', 100, 20),
  one: awaiting('One producer', 1, 1),
  async cold(settings) {
    await pool.clear()
    await measureColdStart(queues, settings)
  },
  bulk: settings => run(bulk(), queues, settings),
  async backlog(settings) {
    await pool.clear()
    const keyed = { count: Math.ceil(0.3 * backlog), keys: Math.ceil(backlog / 100) }
    const measure = (engine: Conclave, part: (typeof BACKLOG_PARTS)[number]): Promise<void> =>
      part === 'outcomes'
        ? measureOutcomes(engine, settings, backlog)
        : measureBacklog(engine, settings, part === 'keys' ? keyed : { count: backlog })
    for (const kind of stores)
      for (const part of parts)
        for (const name of ['embedded', 'apache'] as const) {
          if (!chosen.includes(SYSTEMS[name]!)) continue
          // Each run frees its disk.
          await using own = await startStores(kind)
          await measure(conclaveWith(TASKS, own)[name], part)
        }
  },
  async endurance(settings) {
    await pool.clear()
    for (const engine of engines) await measureEndurance(engine, settings, minutes)
  },
}
for (const row of only) await rows[row]({ row, seconds, turns, profile })

/** Each system is a new object, so that `--against hub` starts this build twice. */
function pairedWith(names: readonly string[]): System[] {
  const hasThree = systems.join() === 'three-hubs'
  const others = names.map(
    name => [name, { ...(SYSTEMS[name] ?? (hasThree ? threeHubsOf : hubOf)(name)) }] as const,
  )
  return [hasThree ? handlersOnThreeHubs : handlersOnHub, ...installed(Object.fromEntries(others), names)]
}
