import { baseName, parentPath } from '@conclave/protocol'
import { PathMap } from './path-map.ts'
import type { Znode } from './znode.ts'

const QUOTA_ROOT = '/zookeeper/quota'
const LIMITS = 'zookeeper_limits'
const STATS = 'zookeeper_stats'
/** This many steps take a few milliseconds. */
const STEPS_AT_ONCE = 8192
/** A subtree that changes all the time cannot be counted exactly. */
const MAX_COUNTS = 3

/** The content of a quota znode: limits, or what is in use. -1 means no limit. */
export interface QuotaFigures {
  readonly count: number
  readonly bytes: number
  readonly countHardLimit: number
  readonly byteHardLimit: number
}

/** Parses `count=5,bytes=-1=;byteHardLimit=100;countHardLimit=-1` and the shorter forms of older tools. */
export function parseQuota(text: string): QuotaFigures {
  const values = new Map<string, number>()
  for (const pair of text.split(/[,;]+/)) {
    const [key = '', value = ''] = pair.split('=')
    values.set(key, /^-?\d+$/.test(value) ? Number(value) : -1)
  }
  const get = (key: string): number => values.get(key) ?? -1
  return {
    count: get('count'),
    bytes: get('bytes'),
    countHardLimit: get('countHardLimit'),
    byteHardLimit: get('byteHardLimit'),
  }
}

/** A write that goes beyond a limit. */
export interface QuotaExcess {
  /** The path that has the quota. */
  readonly path: string
  readonly quota: keyof QuotaFigures
  readonly limit: number
  readonly used: number
  readonly isRefused: boolean
}

type Usage = Pick<QuotaFigures, 'count' | 'bytes'>

/** What each limit measures. */
const MEASURES = { count: 'count', bytes: 'bytes', countHardLimit: 'count', byteHardLimit: 'bytes' } as const

/** Apache's figures add up the quotas by the first name of their paths. */
export function namespaceOf(path: string): string {
  return path.split('/', 2)[1] ?? ''
}

export interface QuotaCheck {
  /** Whether a change would exceed a hard limit. `countDiff` is 1, -1 or 0. */
  isExceededBy(path: string, bytesDiff: number, countDiff: number): boolean
}

/** The part of the tree that contains the quotas. */
export interface QuotaTree {
  get(path: string): Znode | undefined
  walk(from: string): Iterable<readonly [path: string, znode: Znode]>
  dataOf(znode: Znode): Buffer | null
  dataLengths(path: string): Iterable<number>
  replaceData(znode: Znode, data: Uint8Array): void
}

/**
 * Enforces and counts quotas. Clients write the limits to `/zookeeper/quota<path>/zookeeper_limits`. The
 * server keeps the usage of the path and its descendants in `zookeeper_stats` beside it. A znode counts for
 * the nearest limited path at or above it.
 */
export class Quotas implements QuotaCheck {
  /** Recounts a path, which takes long if it has many descendants. A server with clients recounts in steps. */
  run = (steps: Generator<void>): void => {
    for (const _ of steps);
  }
  /** Gets each refused write, and the first accepted write beyond a limit. Absent during recovery. */
  onExcess: ((excess: QuotaExcess) => void) | undefined
  readonly #tree: QuotaTree
  /** For each path, the limits that are exceeded and reported, with their values. */
  readonly #limited = new PathMap<Partial<Record<keyof QuotaFigures, number | undefined>>>()
  /** Number of changes that count for a limit. */
  #changes = 0

  constructor(tree: QuotaTree) {
    this.#tree = tree
  }

  /** Number of paths with limits. */
  get count(): number {
    return this.#limited.size
  }

  /** The limits and the usage of each path with a quota. */
  *all(): Generator<{ readonly path: string; readonly limits: QuotaFigures; readonly used: Usage }> {
    for (const path of this.#limited.keys())
      yield {
        path,
        limits: this.#figures(this.#tree.get(limitsPath(path))),
        used: this.#figures(this.#tree.get(statsPath(path))),
      }
  }

  clear(): void {
    this.#limited.clear()
  }

  /** Finds the limits in a restored tree, and recounts the usage. Yields between short steps. */
  *restore(): Generator<void> {
    let steps = 0
    for (const _ of this.#restoring()) if (++steps % STEPS_AT_ONCE === 0) yield
  }

  /** Yields after each znode. */
  *#restoring(): Generator<void> {
    for (const [path] of this.#tree.walk(QUOTA_ROOT)) {
      if (baseName(path) === LIMITS) this.#limited.set(limitedPath(path), {})
      yield
    }
    for (const path of this.#limited.keys()) yield* this.#recounting(path)
  }

  /**
   * Call this when a znode was created or deleted, or when its data length changed. `countDiff` is 1, -1 or
   * 0.
   */
  onChange(path: string, bytesDiff: number, countDiff: number): void {
    if (path.startsWith(QUOTA_ROOT)) this.#onQuotaChange(path, countDiff)
    const limited = this.limitedAbove(path)
    const stats = limited === undefined ? undefined : this.#tree.get(statsPath(limited))
    if (limited === undefined || stats === undefined) return
    this.#changes++
    const { count, bytes } = this.#figures(stats)
    this.#write(limited, count + countDiff, bytes + bytesDiff)
    if (this.onExcess !== undefined)
      this.#report(limited, { count: count + countDiff, bytes: bytes + bytesDiff })
  }

  #report(path: string, usage: Usage): void {
    const limits = this.#figures(this.#tree.get(limitsPath(path)))
    const reported = this.#limited.get(path)!
    for (const quota of Object.keys(MEASURES) as (keyof QuotaFigures)[]) {
      const [limit, used] = [limits[quota], usage[MEASURES[quota]]]
      const isExceeded = limit > -1 && used > limit
      if (isExceeded && reported[quota] !== limit)
        this.onExcess?.({ path, quota, limit, used, isRefused: false })
      reported[quota] = isExceeded ? limit : undefined
    }
  }

  isExceededBy(path: string, bytesDiff: number, countDiff: number): boolean {
    const limited = this.limitedAbove(path)
    return limited !== undefined && this.exceeds(limited, bytesDiff, countDiff)
  }

  /** Whether a change would exceed the hard limits of the path `limited`. The caller must then refuse it. */
  exceeds(limited: string, bytesDiff: number, countDiff: number): boolean {
    const limits = this.#tree.get(limitsPath(limited))
    const stats = this.#tree.get(statsPath(limited))
    if (limits === undefined || stats === undefined) return false
    const [allowed, usage] = [this.#figures(limits), this.#figures(stats)]
    for (const [quota, diff] of [
      ['countHardLimit', countDiff],
      ['byteHardLimit', bytesDiff],
    ] as const) {
      const [limit, used] = [allowed[quota], usage[MEASURES[quota]] + diff]
      if (diff === 0 || limit < 0 || used <= limit) continue
      this.onExcess?.({ path: limited, quota, limit, used, isRefused: true })
      return true
    }
    return false
  }

  #onQuotaChange(path: string, countDiff: number): void {
    const name = baseName(path)
    if (countDiff === 0 || (name !== LIMITS && name !== STATS)) return
    const limited = limitedPath(path)
    if (name === STATS) {
      if (countDiff > 0) this.run(this.#recounting(limited))
    } else if (countDiff > 0) this.#limited.set(limited, {})
    else this.#limited.delete(limited)
  }

  /** Returns the path whose quota applies to a znode. The root cannot have a quota. */
  limitedAbove(path: string): string | undefined {
    return this.#limited.atAndAbove(path).at(-1)
  }

  #figures(znode: Znode | undefined): QuotaFigures {
    return parseQuota((znode && this.#tree.dataOf(znode))?.toString() ?? '')
  }

  *#recounting(path: string): Generator<void> {
    let count = 0
    let bytes = 0
    // A znode that changes during the count is counted before or after the change, so count again.
    for (let tries = 0, changes = -1; changes !== this.#changes && tries < MAX_COUNTS; tries++) {
      changes = this.#changes
      count = 0
      bytes = 0
      for (const length of this.#tree.dataLengths(path)) {
        count++
        bytes += length
        yield
      }
    }
    this.#write(path, count, bytes)
  }

  /** Leaves versions and digest unchanged, because each server counts for itself. */
  #write(path: string, count: number, bytes: number): void {
    const stats = this.#tree.get(statsPath(path))
    if (stats !== undefined) this.#tree.replaceData(stats, Buffer.from(`count=${count},bytes=${bytes}`))
  }
}

/**
 * Adds up the usage of the earlier parts of a `multi`, so that many small parts cannot exceed a limit
 * together.
 */
export class PendingQuotas implements QuotaCheck {
  readonly #quotas: Quotas
  readonly #taken = new Map<string, { bytes: number; count: number }>()

  constructor(quotas: Quotas) {
    this.#quotas = quotas
  }

  /**
   * Space that an earlier part frees is available to later ones. A part that uses nothing never exceeds a
   * limit.
   */
  isExceededBy(path: string, bytesDiff: number, countDiff: number): boolean {
    const limited = this.#quotas.limitedAbove(path)
    if (limited === undefined) return false
    const { bytes, count } = this.#taken.get(limited) ?? { bytes: 0, count: 0 }
    const allBytes = bytesDiff === 0 ? 0 : bytes + bytesDiff
    return this.#quotas.exceeds(limited, allBytes, countDiff === 0 ? 0 : count + countDiff)
  }

  /** Counts a part that was accepted. */
  add(path: string, bytesDiff: number, countDiff: number): void {
    const limited = this.#quotas.limitedAbove(path)
    if (limited === undefined) return
    const { bytes, count } = this.#taken.get(limited) ?? { bytes: 0, count: 0 }
    this.#taken.set(limited, { bytes: bytes + bytesDiff, count: count + countDiff })
  }
}

function limitsPath(limited: string): string {
  return `${QUOTA_ROOT}${limited}/${LIMITS}`
}

function statsPath(limited: string): string {
  return `${QUOTA_ROOT}${limited}/${STATS}`
}

/** Returns the path that a quota znode applies to. */
function limitedPath(quotaZnode: string): string {
  return parentPath(quotaZnode).slice(QUOTA_ROOT.length)
}
