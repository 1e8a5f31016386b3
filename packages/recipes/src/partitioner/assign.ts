import { decodeRecord } from '../record-format.ts'

/** The member that owns each partition. The index is the number of the partition. @internal */
export type Assignment = readonly string[]

/** Format version 1 is a bare list. A newer version is an object that names its version. Throws `NewerFormatError`. @internal */
export function decodeAssignment(data: Uint8Array | null, path: string): Assignment {
  const json = decodeRecord(data, path)
  return Array.isArray(json) ? (json as Assignment) : []
}

/**
 * Gives each partition to one member. The members' shares differ by at most one. As few partitions as possible change
 * their owner. `previous` may name members that have left, and may have a different number of partitions.
 */
export function assign(previous: Assignment, members: readonly string[], partitions: number): Assignment {
  const kept = new Map<string, number[]>(members.map(member => [member, []]))
  const free: number[] = []
  for (let partition = 0; partition < partitions; partition++) {
    ;(kept.get(previous[partition] ?? '') ?? free).push(partition)
  }
  // The members with the most partitions get the larger shares, so that fewer partitions move.
  const bySize = [...kept].sort(([a, inA], [b, inB]) => inB.length - inA.length || (a < b ? -1 : 1))
  const share = Math.floor(partitions / members.length)
  const larger = partitions % members.length
  const quotas = bySize.map((_, index) => (index < larger ? share + 1 : share))
  bySize.forEach(([, own], index) => free.push(...own.splice(quotas[index]!)))
  const owners: string[] = []
  bySize.forEach(([member, own], index) => {
    own.push(...free.splice(0, quotas[index]! - own.length))
    for (const partition of own) owners[partition] = member
  })
  return owners
}
