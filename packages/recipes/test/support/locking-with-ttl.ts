import { sleep } from '@conclave/core'
import { TtlLocks, type TtlLockGrant } from '@conclave/recipes'
import type { FaultRunBehaviour } from '@conclave/testing'

const CHOICES = [['a'], ['b'], ['a', 'b'], ['c', 'b'], ['c', 'a']]
const TTL_MS = 2_000

/** Participants take, extend, release and abandon locks. In the order of the tokens, no holder begins before the last has ended. */
export function lockingWithTtl(): FaultRunBehaviour {
  const terms: { names: string[]; grant: TtlLockGrant; endMs: number }[] = []
  const heldLate = new Set<string>()
  let owners = 0
  return {
    async act({ name, zk }, run, signal) {
      const { random } = run
      const locks = new TtlLocks(zk, '/locks')
      const names = CHOICES[Math.floor(random.float() * CHOICES.length)]!
      const options = { owner: `${name} ${owners++}`, ttlMs: TTL_MS, signal }
      const timeoutMs = random.float() < 0.3 ? random.float() * 3_000 : undefined
      const grant = await locks.acquire(names, { ...options, timeoutMs })
      const term = { names, grant, endMs: grant.expiresAtMs }
      terms.push(term)
      if (run.faultsEndedMs < Infinity) heldLate.add(name)
      await sleep(zk.platform.clock, random.float() * TTL_MS * 1.2)
      term.endMs = (await locks.extend(names, options))?.expiresAtMs ?? term.endMs
      if (random.float() < 0.3) return
      term.endMs = Math.min(term.endMs, Math.floor(run.observer.platform.clock.wallMs()))
      await locks.release(names, options)
    },
    hasRecovered: ({ participants }) => heldLate.size === participants.length,
    async closed() {
      terms.sort((a, b) => Number(a.grant.fencingToken - b.grant.fencingToken))
      const ends = new Map<string, number>()
      for (const { names, grant, endMs } of terms) {
        for (const name of names) {
          if (grant.expiresAtMs - TTL_MS < (ends.get(name) ?? 0))
            throw new Error(`${name} had two holders at the token ${grant.fencingToken}`)
          ends.set(name, endMs)
        }
      }
    },
  }
}
