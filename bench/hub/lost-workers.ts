// How long the order keys of a lost worker wait, and whether short outages abort handlers. Most scenes only wait, so three run side by side.

import { nodeClock, sleep } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { provide } from '../queues/harness/install.ts'
import { KEYS, Scene, WORKER_HOSTS } from './scene.ts'

/** Two workers have fewer slots than there are keys, so each fetches tasks ahead. */
const SLOTS = 20
const ENDLESS_TASKS = 10
const WARM_UP_MS = 3_000
/** Longer than a lease, because an abort can follow the end of a fault. */
const AFTERMATH_MS = 20_000
/** The loss goes on during the aftermath. */
const LOSS_MS = 60_000 - AFTERMATH_MS

interface Row {
  readonly title: string
  readonly hubs: 1 | 3
  /** Resolves to the figure of one round. */
  readonly measure: (scene: Scene) => Promise<string>
}

const LOSSES: Record<string, (scene: Scene, host: number) => unknown> = {
  killed: (scene, host) => scene.signal(host, 'SIGKILL'),
  frozen: (scene, host) => scene.signal(host, 'SIGSTOP'),
  'cut off': (scene, host) => scene.cutOff(host),
}

const seconds = (ms: number): string => `${(Math.max(0, ms) / 1_000).toFixed(1)} s`

function lossRows(hubs: 1 | 3): readonly Row[] {
  return Object.entries(LOSSES).map(([how, lose]) => ({
    title:
      hubs === 1
        ? `a worker is ${how} (goal: 17 s): all keys go on after`
        : `a worker is ${how} with the leading hub of three (goal: 22 s): all keys go on after`,
    hubs,
    async measure(scene) {
      const survivor = await scene.work(WORKER_HOSTS[0], SLOTS)
      scene.produce()
      const host = hubs === 1 ? WORKER_HOSTS[1] : await scene.leadingHost()
      const victim = await scene.work(host, SLOTS)
      await sleep(nodeClock, WARM_UP_MS)
      await scene.untilKeysRun([survivor, victim])
      await eventually(() => victim.running >= SLOTS / 2, { what: 'a busy worker to lose' })
      if (hubs > 1 && (await scene.leadingHost()) !== host)
        throw new Error('the leader has changed before the fault')
      const faultAtMs = performance.now()
      lose(scene, host)
      return seconds((await scene.keysGoOnAtMs(survivor, faultAtMs)) - faultAtMs)
    },
  }))
}

const RESTART: Row = {
  title:
    'a planned restart after an idle worker has died (goal: 0 s): once the hub serves, all keys go on after',
  hubs: 1,
  async measure(scene) {
    // With a slot for each key, the figure includes no wait for a slot.
    const survivor = await scene.work(WORKER_HOSTS[0], KEYS)
    await scene.work(WORKER_HOSTS[1], SLOTS)
    await sleep(nodeClock, WARM_UP_MS)
    scene.signal(WORKER_HOSTS[1], 'SIGKILL')
    scene.produce()
    await scene.untilKeysRun([survivor])
    await scene.stop()
    await scene.serve()
    const servesAtMs = performance.now()
    return seconds((await scene.keysGoOnAtMs(survivor, servesAtMs)) - servesAtMs)
  },
}

function abortRow(fault: string, hubs: 1 | 3, suffer: (scene: Scene) => Promise<unknown>): Row {
  return {
    title: `${fault} (goal: none): aborted handlers:`,
    hubs,
    async measure(scene) {
      const workers = await Promise.all(WORKER_HOSTS.map(host => scene.work(host, SLOTS)))
      const sum = (figure: 'running' | 'aborted'): number =>
        workers.reduce((all, worker) => all + worker[figure], 0)
      scene.produce(ENDLESS_TASKS)
      await sleep(nodeClock, WARM_UP_MS)
      await scene.untilKeysRun(workers)
      const running = sum('running')
      await suffer(scene)
      await sleep(nodeClock, AFTERMATH_MS)
      await scene.untilKeysRun(workers)
      return `${sum('aborted')} (${running} were running)`
    },
  }
}

const CUT = abortRow('a cut of 10 s', 1, async scene => {
  const mend = scene.cutOff(...WORKER_HOSTS)
  await sleep(nodeClock, 10_000)
  mend()
})

const PACKET_LOSS = abortRow('20 % packet loss in each direction for a minute', 1, async scene => {
  await scene.loseShare(20)
  await sleep(nodeClock, LOSS_MS)
})

const LONG_RESTART = abortRow('a planned restart of two minutes', 1, async scene => {
  await scene.stop()
  await sleep(nodeClock, 120_000)
  await scene.serve()
})

const LOST_HUB = abortRow('the loss of the leading hub of three', 3, async scene =>
  scene.signal(await scene.leadingHost(), 'SIGSTOP'),
)

export async function measureLostWorkers(rounds: number, hasApache: boolean): Promise<void> {
  if (process.getuid?.() !== 0)
    return console.log('Lost workers: only root can create the namespaces that act as hosts and containers.')
  provide('nftables')
  const [ofOneHub, ofThreeHubs] = [lossRows(1), lossRows(3)]
  const tracks = [
    [...ofOneHub, PACKET_LOSS],
    [LONG_RESTART, RESTART, CUT],
    hasApache ? [...ofThreeHubs, LOST_HUB] : [],
  ]
  const rows = [...ofOneHub, ...ofThreeHubs, RESTART, CUT, PACKET_LOSS, LONG_RESTART, LOST_HUB]
  const figures = new Map(rows.map(row => [row, new Array<string>()]))
  async function play(track: readonly Row[]): Promise<void> {
    for (let round = 0; round < rounds; round++)
      for (const row of track) {
        await using scene = new Scene(row.hubs)
        await scene.serve()
        figures.get(row)!.push(await row.measure(scene))
      }
  }
  // A failed scene must not keep the others from removing their namespaces.
  const ends = await Promise.allSettled(tracks.map(play))
  for (const [{ title }, all] of figures)
    if (all.length > 0)
      console.log(`${title} ${all.sort((a, b) => parseFloat(a) - parseFloat(b)).join(', ')}`)
  for (const end of ends) if (end.status === 'rejected') throw end.reason
}
