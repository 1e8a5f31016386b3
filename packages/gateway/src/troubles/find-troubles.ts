import type { Trouble } from '../contract/troubles.ts'
import { applicationTroubles } from './application-troubles.ts'
import type { Facts, Finder } from './facts.ts'
import { hubUnhealthy, noSpareHub } from './hub-troubles.ts'
import { NODE_FINDERS, noLeader } from './node-troubles.ts'
import { deadLetters, queueFull, queueStalled, queuesUnserved } from './queue-troubles.ts'
import { outage, serverDown } from './server-troubles.ts'
import { STORE_FINDERS } from './store-troubles.ts'
import { deadlock, jobStalled, tasksFailed } from './work-troubles.ts'

/** The most urgent first. A new kind of trouble needs a finder here, and a name in `TroubleKind`. */
const FINDERS: readonly Finder[] = [
  noLeader,
  applicationTroubles,
  serverDown,
  noSpareHub,
  hubUnhealthy,
  deadlock,
  ...STORE_FINDERS,
  ...NODE_FINDERS,
  queuesUnserved,
  queueFull,
  queueStalled,
  jobStalled,
  deadLetters,
  tasksFailed,
]

/** Lists what needs an operator's attention, the most urgent first. */
export function findTroubles(facts: Facts): Trouble[] {
  // Without servers, the other facts are out of date, or mere consequences. A hub knows its health without them.
  return (outage(facts) === undefined ? FINDERS : [outage, noSpareHub, hubUnhealthy]).flatMap(
    find => find(facts) ?? [],
  )
}
