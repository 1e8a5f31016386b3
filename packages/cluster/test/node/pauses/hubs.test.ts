// @module-tag ci

import { expect, test } from 'vitest'
import { seeds } from '../../../../../test/support/seeds.ts'
import {
  atEachRequest,
  findViolations,
  pairsOf,
  planOfSeed,
  recoveriesOf,
  relinksOf,
  sampleOf,
  settingsOf,
  singlesOf,
} from '../../support/pauses/hub/explore.ts'
import { HUB_STORIES } from '../../support/pauses/hub/hub-stories.ts'
import { parsePlan, type Plan } from '../../support/pauses/hub/plans.ts'

/** `npm run test:stress -- pauses` asks for more plans. A violation names its plan, which then runs alone. */
const { CONCLAVE_ALL_PAUSES: wantsAll, CONCLAVE_PLAN: only, CONCLAVE_SEEDS } = process.env
const COUNTS =
  wantsAll === undefined
    ? { settings: 1, requests: 3, recoveries: 2, pairs: 3, seeds: 10 }
    : { settings: 4, requests: 400, recoveries: 400, pairs: 400, seeds: 2_000 }
const TIMEOUT = (wantsAll ?? CONCLAVE_SEEDS) === undefined ? {} : { timeout: 0 }

/** A sample rarely has these cases. */
const RARE_PLANS = {
  'a worker returns with a limited task that an earlier leader has cancelled':
    'settings,3,0,311,1065:a.cutOff.14000,474:hub1.vanish.500',
  'a limited task is cancelled before the registry is read':
    'cancel,1,400,0,1700:hub.stop.500,2500:a.freeze.25000',
  'a worker with an at-most-once task falls silent': 'once,1,0,0,500:b.vanish.0',
  'a cancelled task shares a dead worker with at-most-once tasks':
    'settings,1,400,0,1700:a.kill.0,0:hub.loseWrites.3000',
  'a new leader cancels the task of a frozen worker': 'cancel,1,0,0,500:hub.loseWrites.3000,0:a.freeze.25000',
  'tasks come after a host has lost power': 'deadlines,1,0,0,500:a.vanish.0',
  'a task runs past its deadline, and its connection drops':
    'deadlines,1,0,0,2500:a.breakTunnel.0,0:a.cutOff.3000',
  'a task runs past its deadline, and its worker is late for a new leader':
    'deadlines,1,0,0,2500:a.cutOff.6000,0:hub.crash.500',
  'tasks expire on their way into a suspended machine':
    'deadlines,1,0,0,1000:a.suspend.5000,1000:hub.freeze.5000',
  'a task is cancelled during a stop, and another worker is lost':
    'cancel,1,400,0,1700:hub.stop.25000,1000:b.cutOff.170000',
  'a limited task is cancelled while a stopping hub records its worker':
    'cancel,1,0,0,1500:hub.stop.500,hub.215.before:hub.stop.500',
  'a hub crashes after it has cancelled a limited task of a worker with a grace period':
    'cancel,1,0,0,1500:hub.stop.500,4100:a.cutOff.170000,1500:hub.crash.500',
  'a hub restarts again after it has cancelled a limited task of a worker with a grace period':
    'cancel,1,0,0,1500:hub.stop.500,4100:a.cutOff.170000,1500:hub.stop.500',
  "a hub freezes while it attaches to a worker's seat":
    'once,3,0,0,1500:hub1.crash.500,hub2.38.after:hub2.freeze.25000',
  'a lease ends during a batch': 'batches,1,0,0,4000:hub.crash.16000',
  'a thawed worker gets a new lease before the abort of the tasks that wait for a batch':
    'batches,3,0,916131,2389:c.freeze.25000,6369:a.cutOff.25000',
  'a new leader misses a worker with exclusive tasks from the end of a queue':
    'retries,1,0,0,4000:b.cutOff.10000,0:hub.crash.500',
}
/** In CI, the plans above and the random faults cover these stories. */
const SLOW_STORIES = ['deadlines', 'batches', 'retries']

function check(title: string, plansOf: () => Plan[] | Promise<Plan[]>, tags: string[] = []): void {
  test(`hubs - no rule breaks ${title}`, { tags, ...TIMEOUT }, async () => {
    const lines = await findViolations(await plansOf())
    // A comparison would cut the lines.
    if (lines.length > 0) expect.fail(lines.join('\n'))
  })
}

async function faultsAtRequests(plans: readonly Plan[]): Promise<Plan[]> {
  const all: Plan[] = []
  for (const plan of plans) all.push(...(await atEachRequest(plan)))
  return all
}

if (only !== undefined) check('in the given plan', () => [parsePlan(only)])
else {
  for (const [story, { title }] of Object.entries(HUB_STORIES)) {
    const settings = settingsOf(story)
    const tags = SLOW_STORIES.includes(story) ? ['full'] : []
    check(
      `after a fault at a request when ${title}`,
      async () =>
        sampleOf(await faultsAtRequests(sampleOf(settings, COUNTS.settings, story)), COUNTS.requests, story),
      ['full'],
    )
    check(
      `after a fault during a recovery when ${title}`,
      async () => {
        const recoveries = sampleOf(settings.flatMap(recoveriesOf), COUNTS.recoveries / 2, story)
        return sampleOf(await faultsAtRequests(recoveries), COUNTS.recoveries, story)
      },
      tags,
    )
    check(
      `after faults of a hub and a worker when ${title}`,
      () => sampleOf(settings.flatMap(pairsOf), COUNTS.pairs, story),
      tags,
    )
  }
  const settingsFor = (story: string) =>
    wantsAll === undefined ? settingsOf(story).slice(0, 1) : Object.keys(HUB_STORIES).flatMap(settingsOf)
  check('after each fault of a worker', () => settingsFor('keys').flatMap(singlesOf))
  check('when all workers link again during a fault of the hub', () => settingsFor('once').flatMap(relinksOf))
  for (const [title, plan] of Object.entries(RARE_PLANS)) check(`if ${title}`, () => [parsePlan(plan)])
  check('after two random faults', () => seeds(COUNTS.seeds).map(planOfSeed))
}
