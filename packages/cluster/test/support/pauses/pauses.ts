import { deferred, messageOf } from '@conclave/core'
import { World } from './world.ts'

/** Each sweep runs at least twice in this time. The store deletes a value in the second sweep that finds it unused. */
export const SWEEPS_MS = 130_000
/** The short pause outlasts a leader's wait for workers, and a producer's wait for its leader. */
const PAUSE_MS = { within: 4_000, beyond: SWEEPS_MS + 20_000 }

export interface Script {
  /** The pause falls on one of the requests of this time. */
  act(): Promise<unknown>
  /** Begins with the pause, or after `act` in a run without one. Others take over here, and use the names again. */
  meanwhile(): Promise<unknown>
  /** Throws unless everything exists that resolved calls have promised. */
  check(): Promise<unknown>
}

export interface Story {
  /** Another story tells the same with a store. */
  readonly isVariant?: boolean
  readonly title: string
  /** The processes to pause. */
  readonly cast: readonly string[]
  begin(world: World): Promise<Script>
}

export interface Pause {
  readonly process: string
  /** Counts the requests of that process. */
  readonly number: number
  readonly request: string
  readonly side: 'before' | 'after'
  readonly length: keyof typeof PAUSE_MS
}

export function nameOf({ process, number, side, length }: Pause): string {
  return `${process}:${number}:${side}:${length}`
}

/** Runs a story once. Returns the four pauses of each request that it has seen. */
export async function play(story: Story, pause?: Pause): Promise<Pause[]> {
  await using world = await World.start()
  const pauses: Pause[] = []
  const run = async () => {
    const script = await story.begin(world)
    const [paused, frozen] = [pause && world.processes.get(pause.process)!, deferred<true>()]
    const counts = new Map(story.cast.map(process => [process, 0]))
    world.onRequest = process => (request, send) => {
      const number = counts.get(process)
      if (number === undefined) return send()
      counts.set(process, number + 1)
      for (const side of ['before', 'after'] as const)
        for (const length of ['within', 'beyond'] as const)
          pauses.push({ process, number, request, side, length })
      if (process !== pause?.process || number !== pause.number) return send()
      if (pause.side === 'before') paused!.freeze()
      const answer = send()
      paused!.freeze()
      frozen.resolve(true)
      return answer
    }
    const acting = script.act().then(() => world.sleep(1))
    const isFrozen = await Promise.race([frozen.promise, acting])
    if (pause !== undefined && isFrozen !== true) throw new Error('the run has not reached the request')
    counts.clear()
    const thawing = pause && world.sleep(PAUSE_MS[pause.length]).then(() => paused!.thaw())
    await Promise.all([acting, world.sleep(10).then(() => script.meanwhile()), thawing])
    await world.sleep(SWEEPS_MS)
    world.isFinale = true
    world.finale.resolve()
    await script.check()
  }
  await world.passing(run())
  return pauses
}

/** Repeats a story with each of these pauses. Returns a line for each broken promise. */
export async function findFaults(story: Story, pauses: readonly Pause[], maxFaults = 5): Promise<string[]> {
  const faults: string[] = []
  for (const pause of pauses) {
    await play(story, pause).catch((error: unknown) =>
      faults.push(`CONCLAVE_PAUSE=${nameOf(pause)} (${pause.request}): ${messageOf(error).slice(0, 300)}`),
    )
    if (faults.length === maxFaults) break
  }
  return faults
}
