// Sends the same generated requests to Consul and to Conclave, and compares all answers and how their indexes move.
// `CONCLAVE_SEED=7 CONCLAVE_SEEDS=50` runs other seeds.

import { isDeepStrictEqual } from 'node:util'
import { eventually, InMemoryServer } from '@conclave/testing'
import { expect, test } from 'vitest'
import { seeds } from '../../support/seeds.ts'
import { deadEnds } from './differential/dead-ends.ts'
import { generator, KEY_READS, QUESTIONS, SERVICE_READS, type Request } from './differential/requests.ts'
import { System, type Reading } from './differential/system.ts'
import { serveConsul, startConsul } from './support.ts'

const SEEDS = seeds(2)

/** The guide lists these indexes, which rise more often than in Consul. */
function mayWakeMore(read: string, { answer }: Reading): boolean {
  return (
    /^(catalog\/services|health\/(state|checks))/.test(read) ||
    answer.status === 404 ||
    isDeepStrictEqual(answer.body, [])
  )
}

/** Both systems, with what each read gave last. */
class Pair {
  readonly #last = new Map<string, { ours: Reading; theirs: Reading }>()
  readonly ours: System
  readonly theirs: System

  constructor(ours: System, theirs: System) {
    this.ours = ours
    this.theirs = theirs
  }

  async step(request: Request, reads: readonly string[]): Promise<void> {
    const what = JSON.stringify(request)
    expect(await this.ours.write(request), what).toEqual(await this.theirs.write(request))
    await Promise.all(reads.map(read => this.#compare(read, `${read} after ${what}`)))
  }

  async #compare(read: string, what: string): Promise<void> {
    const last = this.#last.get(read)
    const ours = await this.ours.read(read)
    const hasChanged = !isDeepStrictEqual(ours.answer, last?.ours.answer)
    const moved = Math.sign(ours.index - (last?.ours.index ?? 0))
    // Without a visible change, the index may move only if it moves in Consul.
    const needsMove = !hasChanged && moved === 1 && !mayWakeMore(read, ours)
    let theirs = await this.theirs.read(read)
    const agrees = () =>
      isDeepStrictEqual(theirs.answer, ours.answer) && (!needsMove || theirs.index !== last?.theirs.index)
    if (!agrees()) {
      // Consul's agent passes its changes to the catalogue in the background.
      const readAgain = async () => void (theirs = await this.theirs.read(read))
      await eventually(() => readAgain().then(agrees), { timeoutMs: 20_000, everyMs: 20 }).catch(() => {})
    }
    this.#last.set(read, { ours, theirs })
    expect(ours.answer, what).toEqual(theirs.answer)
    expect(ours.index > 0, `the index of ${what}`).toBe(theirs.index > 0)
    if (ours.index > 0) expect(hasChanged ? [1] : [0, 1], `the index of ${what}`).toContain(moved)
    if (needsMove) expect(theirs.index, `Consul's index of ${what}`).not.toBe(last?.theirs.index)
  }
}

for (const seed of SEEDS)
  test(
    `consul - Conclave answers generated requests as Consul does (seed ${seed})`,
    { tags: ['consul'] },
    async () => {
      await using server = await InMemoryServer.start()
      await using conclave = await serveConsul(server.connectString, { dns: 0 })
      await using consul = await startConsul()
      const pair = new Pair(
        new System(conclave, conclave.server.endpoints.dns!.port),
        new System(consul, consul.dnsPort),
      )
      const requests = generator(seed)
      for (let round = 0; round < 2; round++) {
        for (let n = 0; n < 60; n++) await pair.step(requests.ofKeys(), KEY_READS)
        for (let n = 0; n < 25; n++) await pair.step(requests.ofServices(), [...SERVICE_READS, ...QUESTIONS])
        expect({ ours: await deadEnds(pair.ours), theirs: await deadEnds(pair.theirs) }).toEqual({
          ours: [],
          theirs: [],
        })
      }
    },
  )
