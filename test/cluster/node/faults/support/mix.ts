import { nodeClock, sleep } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { FAULTS, type Fault } from './faults.ts'
import { faultsOfHubs } from './hub-faults.ts'
import type { Trial } from './trial.ts'

/** Some faults end before the session timeout, and some after it. */
const MAX_DURATION_MS = 12_000
const MAX_DELAY_MS = 5_000
/** So many rounds have one restore among their faults. */
const ROUNDS_PER_RESTORE = 3
/** Around hubs, so many rounds have one that begins with an aimed fault. */
const ROUNDS_PER_AIM = 2
/** What happens to the store during the other faults of successive rounds. */
const STORE_FAULTS = [undefined, 'kill', undefined, 'freeze'] as const

interface Plan {
  readonly name: string
  readonly fault: Fault
  readonly host: number
  readonly delayMs: number
  readonly durationMs: number
}

/**
 * One round of faults. The seed determines their kinds and times. Most rounds have two faults, which can overlap. Hosts are
 * replaced only in a healthy cluster, because a value has only two copies.
 */
export async function mixFaults(trial: Trial, seed: number): Promise<void> {
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.float() * limit)
  const { hubs } = trial.site
  const faults = hubs === 0 ? { usual: FAULTS, aimed: {} } : faultsOfHubs(trial.site)
  const left = Object.entries(faults.usual)
  const aimed = seed % ROUNDS_PER_AIM === 0 ? Object.entries(faults.aimed) : []
  trial.tell(`seed ${seed}`)
  trial.boundWaits()
  if (below(left.length + 1) === 0) return trial.replaceHosts()
  const plans: Plan[] = []
  for (const delayMs of below(4) === 0 ? [0] : [0, below(MAX_DELAY_MS)]) {
    const choices = plans.length === 0 && aimed.length > 0 ? aimed : left
    const [name, fault] = choices.splice(below(choices.length), 1)[0]!
    const host = await trial.targetOf(fault, below(Math.max(2, hubs)))
    plans.push({ name, fault, host, delayMs, durationMs: Math.max(below(MAX_DURATION_MS), fault.minMs ?? 0) })
  }
  const storeFault = trial.hasStore ? STORE_FAULTS[seed % STORE_FAULTS.length] : undefined
  await trial.gatherRightsOn(plans[0]!.host)
  const hitsHubs = hubs > 0 && plans.some(({ fault }) => fault.losers === 'everybody')
  await Promise.all([
    seed % ROUNDS_PER_RESTORE === 1 && trial.restore(),
    storeFault && stopStore(trial, storeFault, MAX_DELAY_MS + below(MAX_DURATION_MS)),
    ...plans.map(async ({ name, fault, host, delayMs, durationMs }) => {
      await sleep(nodeClock, delayMs)
      if (hitsHubs) trial.excuseWaits()
      else trial.boundWaits()
      const { leadingHub } = trial.site.journal.read()
      const undo = fault.begin(trial.site, host)
      trial.tell(`${name}: host ${host}`)
      await sleep(nodeClock, durationMs)
      if (fault.awaitsLeader === true) await trial.untilSuccessorAssigns(leadingHub)
      undo()
      trial.tell(`  end: ${name}`)
    }),
  ])
  if (!hitsHubs) return
  await trial.site.untilHubsServe()
  trial.boundWaits()
}

async function stopStore(trial: Trial, how: 'kill' | 'freeze', durationMs: number): Promise<void> {
  const bringBack = await trial.site.stopStore(how)
  trial.tell(`${how} the store`)
  await sleep(nodeClock, durationMs)
  await bringBack()
  trial.tell(`  end: ${how} the store`)
}
