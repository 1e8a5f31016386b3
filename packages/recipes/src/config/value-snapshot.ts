import { inspect, types } from 'node:util'

/** A value at one time. Later modifications of the value do not reach its snapshot. */
export interface Snapshot {
  readonly value: unknown
  readonly kind: 'object' | 'array' | 'leaf'
  /** Equal for equal values, in any order of their fields. */
  readonly fingerprint: string
  readonly children: ReadonlyMap<string, Snapshot>
}

const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null }

/** Also takes what a schema can make of JSON, such as a `bigint`, a `Date` or a `Set`. */
export function snapshotOf(value: unknown): Snapshot {
  const leaf = (fingerprint: string): Snapshot => ({ value, kind: 'leaf', fingerprint, children: new Map() })
  if (typeof value === 'string') return leaf(JSON.stringify(value))
  if (typeof value !== 'object' || value === null) return leaf(inspect(value))
  if ('toJSON' in value && typeof value.toJSON === 'function') return leaf(JSON.stringify(value))
  if ([types.isMap, types.isSet, types.isRegExp, types.isBoxedPrimitive].some(is => is(value))) {
    return leaf(inspect(value, WHOLE))
  }
  const kind = Array.isArray(value) ? 'array' : 'object'
  const entries = Array.isArray(value)
    ? Object.entries(Array.from(value))
    : Object.entries(value).filter(([, each]) => each !== undefined)
  const children = new Map(entries.map(([key, each]) => [key, snapshotOf(each)]))
  const parts = [...children].map(([key, each]) => `${JSON.stringify(key)}:${each.fingerprint}`)
  return { value, kind, fingerprint: `${kind}(${parts.sort().join()})`, children }
}

export function partAt(whole: Snapshot, path: readonly string[]): Snapshot | undefined {
  return path.reduce<Snapshot | undefined>((part, key) => part?.children.get(key), whole)
}

export function isSame(a: Snapshot | undefined, b: Snapshot | undefined): boolean {
  return a?.fingerprint === b?.fingerprint
}

/** Whether both snapshots were taken of one object. */
export function isIdentical(a: Snapshot, b: Snapshot): boolean {
  return a.kind !== 'leaf' && a.value === b.value
}

/** For each element of `next`, the index of the element of `known` that it stems from. New elements have none. */
export function originsOf(known: readonly Snapshot[], next: readonly Snapshot[]): (number | undefined)[] {
  const origins = next.map((): number | undefined => undefined)
  const free = new Set(known.keys())
  const match = (score: (old: Snapshot, now: Snapshot, isInPlace: boolean) => number | boolean): void => {
    for (const [at, now] of next.entries()) {
      if (origins[at] !== undefined) continue
      let best = 0
      for (const index of free) {
        const points = Number(score(known[index]!, now, index === at && known.length === next.length))
        if (points > best) [best, origins[at]] = [points, index]
        if (best === 1) break
      }
      free.delete(origins[at] ?? -1)
    }
  }
  if (next.some(({ kind }) => kind !== 'leaf')) match(isIdentical)
  match((old, now, isInPlace) => isInPlace && isSame(old, now))
  match(isSame)
  match((old, now, isInPlace) => {
    const equal = [...old.children].filter(([key, each]) => isSame(each, now.children.get(key))).length
    return (equal + (isInPlace ? 0.5 : 0)) / (old.children.size + 1)
  })
  return origins
}
