import { crc32 } from 'node:zlib'
import { messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { FIRST_SEED } from '../../../../../../test/support/seeds.ts'
import { between, choose } from '../../seeds.ts'
import { isHub, OF_HUBS, OF_WORKERS, type Fault } from './faults.ts'
import { HUB_STORIES, WORKERS } from './hub-stories.ts'
import { formatPlan, type Plan, type Step } from './plans.ts'
import { playPlan, type Request } from './play-plan.ts'

const SLOW_MS = 400
const REQUESTS_PER_KIND = 3
const PAIR_DELAYS_MS = [0, 1_000, 2_500]
/** Within a lease, around its end, beyond it, and around the end of a grace. */
const LENGTHS_MS = [500, 3_000, 3_000, 10_000, 14_000, 16_000, 25_000, 25_000, 170_000, 200_000]
const DELAYS_MS = [0, 5, 100, 1_000, 2_000, 3_500, 6_000, 14_000]

type Shape = readonly [Fault['kind'], forMs: number]
const OF_A_WORKER: readonly Shape[] = [
  ['kill', 0],
  ['freeze', 25_000],
  ['pause', 25_000],
  ['suspend', 10_000],
  ['cutOff', 8_000],
  ['cutOff', 14_000],
  ['cutOff', 25_000],
  ['cutOff', 170_000],
  ['breakLink', 0],
  ['breakTunnel', 0],
]
const OF_A_HUB: readonly Shape[] = [
  ['crash', 500],
  ['crash', 170_000],
  ['stop', 500],
  ['stop', 25_000],
  ['freeze', 25_000],
  ['cutOff', 25_000],
  ['loseWrites', 3_000],
]

function faultsOf(target: string): Fault[] {
  return (isHub(target) ? OF_A_HUB : OF_A_WORKER).map(([kind, forMs]) => ({ target, kind, forMs }))
}

function firstHubOf({ hubs }: Plan): string {
  return hubs === 1 ? 'hub' : 'hub1'
}

/** By then, the first tasks run. */
function startMsOf({ answerMs }: Plan): number {
  return 500 + 3 * answerMs
}

function extended(plan: Plan, ...steps: readonly Step[]): Plan {
  return { ...plan, steps: [...plan.steps, ...steps] }
}

/** The story without a fault: on one hub and on three, with fast answers and with slow ones. */
export function settingsOf(story: string): Plan[] {
  return ([1, 3] as const).flatMap(hubs =>
    [0, SLOW_MS].map(answerMs => ({ story, hubs, answerMs, seed: 0, steps: [] })),
  )
}

/** The story with one fault whose recovery has requests of its own. */
export function recoveriesOf(plan: Plan): Plan[] {
  const hub = firstHubOf(plan)
  const faults: Fault[] = [
    { target: hub, kind: 'stop', forMs: 500 },
    { target: hub, kind: 'crash', forMs: 500 },
    { target: 'a', kind: 'cutOff', forMs: 16_000 },
  ]
  return faults.map(fault => extended(plan, { trigger: { afterMs: 1_500 }, fault }))
}

/** Adds each fault of a process before and after each of its requests. Only the first few requests of each kind count. */
export async function atEachRequest(plan: Plan): Promise<Plan[]> {
  const counts = new Map<string, number>()
  const isEarly = ({ process, request }: Request): boolean => {
    const kind = `${process} ${request.replaceAll(/[\da-f-]{8,}|\d+/g, '')}`
    return counts.set(kind, (counts.get(kind) ?? 0) + 1).get(kind)! <= REQUESTS_PER_KIND
  }
  return (await playPlan(plan)).requests
    .filter(isEarly)
    .flatMap(({ process, number }) =>
      (['before', 'after'] as const).flatMap(side =>
        faultsOf(process).map(fault => extended(plan, { trigger: { process, number, side }, fault })),
      ),
    )
}

/** Adds each fault of one worker alone. */
export function singlesOf(plan: Plan): Plan[] {
  return faultsOf('a').map(fault => extended(plan, { trigger: { afterMs: startMsOf(plan) }, fault }))
}

/** Adds each fault of the leading hub, during which all workers link again. */
export function relinksOf(plan: Plan): Plan[] {
  const relinks = WORKERS.map((target, at): Step => ({
    trigger: { afterMs: at === 0 ? 2_000 : 0 },
    fault: { target, kind: 'breakLink', forMs: 0 },
  }))
  return faultsOf(firstHubOf(plan)).map(fault =>
    extended(plan, { trigger: { afterMs: startMsOf(plan) }, fault }, ...relinks),
  )
}

/** Adds each fault of the leading hub together with each fault of a worker, in both orders. */
export function pairsOf(plan: Plan): Plan[] {
  const pair = (first: Fault, afterMs: number, second: Fault): Plan =>
    extended(
      plan,
      { trigger: { afterMs: startMsOf(plan) }, fault: first },
      { trigger: { afterMs }, fault: second },
    )
  return faultsOf(firstHubOf(plan)).flatMap(ofHub =>
    WORKERS.flatMap(faultsOf).flatMap(ofWorker =>
      PAIR_DELAYS_MS.flatMap(ms => [pair(ofHub, ms, ofWorker), pair(ofWorker, ms, ofHub)]),
    ),
  )
}

/** Two faults of any processes, each after a time or at a request. */
export function planOfSeed(seed: number): Plan {
  const { float: random } = seededRandom(seed)
  const hubs = choose(random, [1, 3] as const)
  const hub = () => (hubs === 1 ? 'hub' : choose(random, ['hub1', 'hub1', 'hub2']))
  const process = () => (random() < 0.5 ? hub() : choose(random, WORKERS))
  const step = (delaysMs: readonly number[]): Step => {
    const [target, sender] = [process(), process()]
    const kind = choose(random, Object.keys(isHub(target) ? OF_HUBS : OF_WORKERS)) as Fault['kind']
    const number = between(random, 0, isHub(sender) ? 60 : 8)
    const trigger =
      random() < 0.6
        ? { afterMs: choose(random, delaysMs) + between(random, 0, 500) }
        : { process: sender, number, side: choose(random, ['before', 'after'] as const) }
    return { trigger, fault: { target, kind, forMs: choose(random, LENGTHS_MS) } }
  }
  const story = choose(random, Object.keys(HUB_STORIES))
  const answerMs = choose(random, [0, 0, 20, SLOW_MS])
  return { story, hubs, answerMs, seed, steps: [step(DELAYS_MS.slice(0, 5)), step(DELAYS_MS)] }
}

/** Returns `count` of the plans. The `name` and the first seed decide which. */
export function sampleOf(plans: readonly Plan[], count: number, name = ''): Plan[] {
  const random = seededRandom(crc32(name, FIRST_SEED))
  const ranked = plans.map(plan => ({ plan, rank: random.float() })).sort((a, b) => a.rank - b.rank)
  return ranked.slice(0, count).map(({ plan }) => plan)
}

/** Returns a line for each rule that a plan breaks. */
export async function findViolations(plans: readonly Plan[]): Promise<string[]> {
  const lines: string[] = []
  for (const plan of plans) {
    const violations = await playPlan(plan).then(
      played => played.violations,
      (error: unknown) => [{ rule: 'failure', text: messageOf(error) }],
    )
    for (const [at, { rule, text }] of violations.entries())
      if (violations.findIndex(each => each.rule === rule) === at)
        lines.push(`CONCLAVE_PLAN=${formatPlan(plan)} ${rule}: ${text}`)
  }
  return lines
}
