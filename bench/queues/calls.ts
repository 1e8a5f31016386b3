// Measures `cluster.call` beside durable tasks and NATS, in paired rounds. Each system has one caller and one worker.
//
//     npm run bench -- calls
//     npm run bench -- calls --systems hub --against 0.9.0
//     npm run bench -- calls --only many --systems hub,tasks --profile profiles

import { Choice, readArguments } from '../arguments.ts'
import { installed } from './harness/installed.ts'
import { comparePaired, PAIRED_TURNS } from './harness/paired.ts'
import { StagePool } from './harness/stage-pool.ts'
import { TURN_OPTIONS } from './harness/stage.ts'
import type { System } from './harness/system.ts'
import { awaited } from './rows/awaited.ts'
import { handlersOnServer, hubOf, threeHubsOf } from './systems/handlers.ts'
import { nats } from './systems/nats.ts'

/** With it, an input has about 200 bytes. */
const PADDING_CHARS = 155
const CALLS = { workers: 1, isCalled: true }
const TASKS = { workers: 1, isCalled: false }

const SYSTEMS: Readonly<Record<string, System>> = {
  hub: hubOf(undefined, CALLS),
  'three-hubs': threeHubsOf(undefined, CALLS),
  'no-hub': handlersOnServer(CALLS),
  tasks: hubOf(undefined, TASKS),
  'three-hubs-tasks': threeHubsOf(undefined, TASKS),
  'nats-tls': nats({ hasTls: true }),
  nats: nats({ hasTls: false }),
}

const { only, systems, against, ...settings } = readArguments('npm run bench -- calls', {
  only: new Choice(['one', 'many']),
  /** The first system is compared with all others. */
  systems: new Choice(Object.keys(SYSTEMS), ['hub', 'three-hubs', 'no-hub', 'tasks', 'nats-tls', 'nats']),
  /** Releases or built checkouts, whose calls go through their own hub. */
  against: '',
  ...TURN_OPTIONS,
  ...PAIRED_TURNS,
  turns: 50,
})

const builds = against.split(',').filter(Boolean)
const chosen = [...installed(SYSTEMS, systems), ...builds.map(build => hubOf(build, CALLS))]
await using pool = new StagePool()
for (const row of only) {
  const producers = row === 'one' ? 1 : 32
  const load = { task: 'deliver', producers, processes: 1, paddingChars: PADDING_CHARS }
  await comparePaired(awaited(`${producers} at a time`, load), chosen, { ...settings, row }, pool)
}
