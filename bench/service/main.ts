// Measures calls between replicas beside undici, gRPC and Moleculer, which it installs into `.cache`. The row `search` measures
// the quick start from end to end, beside a release. Needs Linux, wrk from Debian, and micromamba for another Node.js.
//
//     npm run bench -- services --node 24
//     npm run bench -- services --only many --clients fetch,undici --profile profiles
//     npm run bench -- services --only search --against 0.8.0

import { loadavg } from 'node:os'
import { resolve } from 'node:path'
import { Choice, readArguments } from '../arguments.ts'
import { findBuild, THIS_BUILD } from '../cluster/builds.ts'
import { format, medianOf } from '../cluster/turns.ts'
import { inCache, installLibraries, provide } from '../queues/harness/install.ts'
import { ratioInterval } from '../queues/harness/ratio-interval.ts'
import { printLine } from '../queues/harness/report.ts'
import { shuffled } from '../queues/harness/rounds.ts'
import type { CallTurn } from './caller.ts'
import { Callers, CLIENTS, type Client } from './callers.ts'
import { PEERS } from './protocol.ts'
import { startQuickStart } from './quick-start.ts'

/** Compilers count calls, so each row warms up with a number of them. The rows share most of their code. */
const LOADS = {
  many: { title: '32 calls at a time', concurrency: 32, bytes: 200, warmUpCalls: 8_000 },
  one: { title: 'One call at a time', concurrency: 1, bytes: 200, warmUpCalls: 500 },
  large: { title: '100 kB each way, 32 calls at a time', concurrency: 32, bytes: 100_000, warmUpCalls: 200 },
}
const WARM_UP_SEARCHES = 5_000
/** wrk counts whole seconds, and drops the requests that are open at the end. */
const SEARCH_SECONDS = 2
const PAIRS: readonly (readonly [Client, Client])[] = [
  ['builtin-fetch', 'global-fetch'],
  ...(['global-fetch', 'undici', 'grpc', 'moleculer'] as const).map(peer => ['fetch', peer] as const),
  ['fetchLeader', 'grpc'],
  ['fetchOwner', 'grpc'],
]

const names = Object.keys(CLIENTS) as Client[]
const options = readArguments('npm run bench -- services', {
  only: new Choice(['many', 'one', 'large', 'search'] as const),
  clients: new Choice(
    names,
    names.filter(name => !/^builtin-fetch./.test(name)),
  ),
  /** A major version from `scripts/programs.mjs`. Default: this Node.js. */
  node: '',
  /** The release or built checkout for the row `search`. */
  against: '0.8.0',
  seconds: 0.2,
  turns: 15,
  'search-turns': 6,
  profile: '',
})

installLibraries(PEERS, 'bench/service/peers/package.json')
if (options.node !== '') provide(`node-${options.node}`)
const node = options.node === '' ? process.execPath : inCache('programs', `node-${options.node}`, 'bin/node')

const loads = options.only.flatMap(row => (row === 'search' ? [] : LOADS[row]))
if (loads.length > 0) {
  const { clients, seconds, turns, profile } = options
  await using callers = await Callers.start(node, clients, profile && resolve(profile))
  for (const { title, warmUpCalls, ...load } of loads) {
    const runs = clients.map(client => [client, () => callers.run(client, { ...load, seconds })] as const)
    report(`${title}, with the caller's CPU time`, await takeTurns(runs, warmUpCalls, turns), PAIRS)
  }
}
if (options.only.includes('search')) {
  const { against, 'search-turns': searchTurns } = options
  await using own = await startQuickStart(THIS_BUILD, node)
  await using other = await startQuickStart(await findBuild(against), node)
  const runs = [
    ['this build', () => own.run(SEARCH_SECONDS)],
    [against, () => other.run(SEARCH_SECONDS)],
  ] as const
  const turns = await takeTurns(runs, WARM_UP_SEARCHES, searchTurns)
  report("The quick start's search, with the CPU time of all processes", turns, [['this build', against]])
}

async function takeTurns(
  runs: readonly (readonly [name: string, run: () => Promise<CallTurn>])[],
  warmUpCalls: number,
  rounds: number,
): Promise<Map<string, CallTurn[]>> {
  for (const [, run] of runs) for (let calls = 0; calls < warmUpCalls;) calls += (await run()).calls
  const turns = new Map(runs.map(([name]) => [name, [] as CallTurn[]]))
  for (let round = 0; round < rounds; round++)
    for (const [name, run] of shuffled(runs)) turns.get(name)!.push(await run())
  return turns
}

function report(
  title: string,
  turns: Map<string, CallTurn[]>,
  pairs: readonly (readonly [string, string])[],
): void {
  const metrics = ['perSecond', 'cpuMicroseconds'] as const
  console.log(`\n${title}: load average ${format(loadavg()[0]!)}`)
  printLine('Medians', ['per second', 'CPU time, µs'])
  for (const [name, own] of turns)
    printLine(
      `  ${name}`,
      metrics.map(metric => medianOf(own.map(turn => turn[metric]))),
    )
  printLine('Paired ratios', ['per second', '95 % interval', 'CPU time', '95 % interval'])
  for (const [name, peer] of pairs) {
    const [own, other] = [turns.get(name), turns.get(peer)]
    if (own === undefined || other === undefined) continue
    const cells = metrics.flatMap(metric => {
      const { ratio, low, high } = ratioInterval(
        own.map((turn, round) => turn[metric] / other[round]![metric]),
      )
      return [ratio.toFixed(2), `${low.toFixed(2)} to ${high.toFixed(2)}`]
    })
    printLine(`  ${name} / ${peer}`, cells)
  }
}
