// A single hub becomes one of three in two steps. It keeps serving until both peers wait for its data, and its Apache
// ZooKeeper then adopts the folder. `PeerFolder.undoAdoption` reverses that step until a peer may have copied the data.

import { adaptLogger, messageOf, nodeClock, sleep } from '@conclave/core'
import { findProcess, killProcess, lockData } from '@conclave/launcher'
import type { HubOptions } from '../hub-options.ts'
import { nextStep } from './founding.ts'
import { planMemory } from './memory-plan.ts'
import { PeerFolder } from './peer-folder.ts'
import { portOf } from './peer-list.ts'
import { describeBlockedPorts, probePeers } from './peer-probes.ts'
import { PeerTalk, type PeerReport } from './peer-talk.ts'
import { checkSingleData } from './single-data.ts'
import { StoreMark } from './store-mark.ts'
import type { Peering } from './with-peers.ts'

const PEER_POLL_MS = 1_000
/** The pause after data that do not fit. It is long, because each check reads all queues. */
const DATA_POLL_MS = 30_000

/** Gives a folder back to its single hub if a migration has ended before any peer copied the data. @internal */
export async function undoFailedMigration(dataDir: string): Promise<void> {
  const folder = new PeerFolder(dataDir)
  if (!folder.canUndoAdoption) return
  await using _lock = await lockData(dataDir)
  // The server of a killed hub could still find a follower.
  await killProcess(folder.path, findProcess(folder.path))
  await folder.undoAdoption()
}

/** Resolves when a running single hub should hand its data to three hubs. It logs each obstacle once. @internal */
export async function untilMigratable(
  options: HubOptions,
  peering: Peering,
  signal: AbortSignal,
): Promise<void> {
  const { peers, self, secrets, memoryBytes, openS3 } = peering
  const { store, cluster = 'default' } = options
  const talk = new PeerTalk(peers, self, secrets)
  const report: PeerReport = { data: 'single', isSeed: false, hasBackup: false, mayFound: true, memoryBytes }
  const mark = store ? new StoreMark(store, cluster, openS3) : undefined
  const dataObstacle = (): Promise<string | undefined> =>
    checkSingleData(options, planMemory(Math.min(memoryBytes, ...talk.memoryBytes.values()))).then(
      () => mark?.obstacle(signal),
      messageOf,
    )
  const listener = await talk.listen(() => report)
  try {
    for (let said: string | undefined; ;) {
      const ofPeers = await peerObstacle(talk, report)
      const obstacle = ofPeers ?? (await dataObstacle())
      if (obstacle === undefined) return
      talk.obstacle = ofPeers === undefined ? obstacle : undefined
      if (obstacle !== said)
        adaptLogger(options.logger).log('warn', `this hub still serves alone, because ${obstacle}`)
      said = obstacle
      await sleep(nodeClock, ofPeers === undefined ? DATA_POLL_MS : PEER_POLL_MS, signal)
    }
  } finally {
    mark?.close()
    await listener.close()
  }
}

async function peerObstacle(talk: PeerTalk, report: PeerReport): Promise<string | undefined> {
  const probes = await probePeers(talk)
  const absent = probes.flatMap(({ seen: { name, problem } }) =>
    problem === undefined ? [] : `${name} ${problem}`,
  )
  if (absent.length > 0) return absent.join('; ')
  const step = nextStep(
    { ...talk.self, ...report },
    probes.map(({ seen }) => seen),
  )
  if ('reason' in step) return step.reason
  const cutOff = probes.find(({ reaches }) => reaches !== 'self')
  return (
    describeBlockedPorts(probes) ??
    (cutOff && `${cutOff.peer.name} has not reached it on port ${portOf(talk.self, 'state')}`)
  )
}
