// Writes what 0.10.0 was the first to store. Three hubs write the settings of short leases by themselves.

import * as earlier from '../118ab70/write-additions.mjs'
import { urlOf } from '../data/hub-access.mjs'
import { load, writer } from '../data/writing-hubs.mjs'
import { CLAIMED_TICK } from './values.mjs'

const { cronCoordinator } = await load('conclave/dist/entries/recipes.js')

export async function writeAdditions(cluster, addresses) {
  await earlier.writeAdditions(cluster, addresses)
  const app = await writer.release.connectCluster({ defaults: '0.10', connect: urlOf('app', addresses) })
  const coordinator = cronCoordinator(app)
  if (!(await coordinator.shouldRun(CLAIMED_TICK))) throw new Error('the tick has not been claimed')
  coordinator.onComplete(CLAIMED_TICK)
  await app.close()
}
