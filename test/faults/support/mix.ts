import { nodeClock, sleep } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { FAULTS } from './faults.ts'
import { HUB_FAULTS, THREE_HUB_FAULTS } from './hub-faults.ts'
import type { Trial } from './trial.ts'

/** Some faults end before the session timeout, and some after it. */
const MAX_DURATION_MS = 12_000
const MAX_DELAY_MS = 5_000
/** So many rounds have one restore among their faults. */
const ROUNDS_PER_RESTORE = 3
/** What happens to the store during the other faults of successive rounds. */
const STORE_FAULTS = [undefined, 'kill', undefined, 'freeze'] as const

/**
 * One round of faults. The seed determines their kinds and times. Most rounds have two faults, which can overlap. Hosts are
 * replaced only in a healthy cluster, because a value has only two copies.
 */
export async function mixFaults(trial: Trial, seed: number): Promise<void> {
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.float() * limit)
  const { hubs } = trial.site
  const left = Object.entries(hubs === 0 ? FAULTS : hubs === 1 ? HUB_FAULTS : THREE_HUB_FAULTS)
  trial.tell(`seed ${seed}`)
  if (below(left.length + 1) === 0) return trial.replaceHosts()
  const plans = []
  for (const delayMs of below(4) === 0 ? [0] : [0, below(MAX_DELAY_MS)]) {
    const [name, fault] = left.splice(below(left.length), 1)[0]!
    const host = await trial.targetOf(fault, below(Math.max(2, hubs)))
    plans.push({ name, fault, host, delayMs, durationMs: below(MAX_DURATION_MS) })
  }
  const storeFault = trial.hasStore ? STORE_FAULTS[seed % STORE_FAULTS.length] : undefined
  await trial.gatherRightsOn(plans[0]!.host)
  await Promise.all([
    seed % ROUNDS_PER_RESTORE === 1 && trial.restore(),
    storeFault && stopStore(trial, storeFault, MAX_DELAY_MS + below(MAX_DURATION_MS)),
    ...plans.map(async ({ name, fault, host, delayMs, durationMs }) => {
      await sleep(nodeClock, delayMs)
      const undo = fault.begin(trial.site, host)
      trial.tell(`${name}: host ${host}`)
      await sleep(nodeClock, durationMs)
      undo()
      trial.tell(`  end: ${name}`)
    }),
  ])
}

async function stopStore(trial: Trial, how: 'kill' | 'freeze', durationMs: number): Promise<void> {
  const bringBack = await trial.site.stopStore(how)
  trial.tell(`${how} the store`)
  await sleep(nodeClock, durationMs)
  await bringBack()
  trial.tell(`  end: ${how} the store`)
}
