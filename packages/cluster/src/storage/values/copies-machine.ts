import { assert, type Machine } from '@conclave/core'

export type CopiesEvent =
  | { readonly type: 'woke' }
  /** A node has joined, left or been drained. */
  | { readonly type: 'changed' }
  /** These values have lost a copy, although their nodes may have stayed. */
  | { readonly type: 'doubted'; readonly values: readonly string[] }
  /** The names of the values on this host, and the ids of nodes on other hosts, one for each host. */
  | { readonly type: 'listed'; readonly values: readonly string[]; readonly nodeIds: readonly string[] }
  /** The values or the nodes could not be listed. */
  | { readonly type: 'unlisted' }
  /** The node that was asked has these values. */
  | { readonly type: 'answered'; readonly values: readonly string[] }
  /** The node that has the new copy. `undefined`: no node could take one. */
  | { readonly type: 'copied'; readonly nodeId: string | undefined }

/** Only one effect is in flight at a time, so a lost host never causes a burst of copies. */
export type CopiesEffect =
  | { readonly type: 'list' }
  /** Ask a node which of these values it has. */
  | { readonly type: 'ask'; readonly nodeId: string; readonly values: readonly string[] }
  /** Copy a value to any other host. */
  | { readonly type: 'copy'; readonly value: string }

/** How often a node checks that its values have copies. */
export const LOOK_MS = 60_000

/** The delay between a change of the nodes and the next check. Nodes often start and stop in groups. */
export const SETTLE_MS = 1_000

/** The delay before another listing after a failure. A failed listing sets no watch, so no change of the nodes would start one. */
export const RELIST_MS = 10_000

/** The grace period before a value is copied again. A restarted node is back with its copies within this time. */
export const ALONE_MS = 5_000

/**
 * Decides which values of a host need another copy, because no other host has them any more. While every value has a known copy,
 * no node is asked anything.
 */
export class CopiesMachine implements Machine<CopiesEvent, CopiesEffect> {
  /** Set between two rounds. */
  wakeAtMs: number | undefined
  /** The node on another host that has the value, by value. */
  readonly #copies = new Map<string, string>()
  /** When each value was first seen without a known copy, oldest first. Disjoint from `#copies`. */
  readonly #alone = new Map<string, number>()
  /** The nodes that this round has not asked yet. */
  #unasked: string[] = []
  /** The values that this round must still copy. `undefined` until all nodes have been asked. */
  #due: string[] | undefined
  #hasOtherHosts = false
  /** When this round has listed the nodes. */
  #listedAtMs = 0
  /** Whether the nodes have changed since this round began. */
  #hasChanged = false
  /** The node that is being asked, and the value that is being copied. */
  #asked = ''
  #copying = ''

  step(event: CopiesEvent & { readonly nowMs: number }): readonly CopiesEffect[] {
    const { nowMs } = event
    switch (event.type) {
      case 'woke':
        this.wakeAtMs = undefined
        this.#hasChanged = false
        return [{ type: 'list' }]
      case 'doubted':
        for (const value of event.values) this.#copies.delete(value)
        return this.step({ type: 'changed', nowMs })
      case 'changed':
        this.#hasChanged = true
        if (this.wakeAtMs !== undefined) this.wakeAtMs = Math.min(this.wakeAtMs, nowMs + SETTLE_MS)
        return []
      case 'listed':
        this.#compare(new Set(event.values), new Set(event.nodeIds), nowMs)
        this.#unasked = [...event.nodeIds]
        this.#due = undefined
        this.#listedAtMs = nowMs
        this.#hasOtherHosts = event.nodeIds.length > 0
        break
      case 'unlisted':
        this.wakeAtMs = nowMs + RELIST_MS
        return []
      case 'answered':
        for (const value of event.values) this.#found(value, this.#asked)
        break
      case 'copied':
        // The next round repeats a failed copy.
        if (event.nodeId !== undefined) this.#found(this.#copying, event.nodeId)
    }
    return [this.#next(nowMs)].filter(effect => effect !== undefined)
  }

  validate(): void {
    for (const value of this.#alone.keys())
      assert(!this.#copies.has(value), 'a value with a copy is not alone')
    const times = [...this.#alone.values()]
    assert(
      times.every((time, i) => i === 0 || times[i - 1]! <= time),
      'the values are in the order of their times',
    )
  }

  inspect(): { readonly copied: number; readonly alone: number } {
    return { copied: this.#copies.size, alone: this.#alone.size }
  }

  /** Forgets the values that have been removed, and the copies on nodes that have gone. */
  #compare(values: ReadonlySet<string>, nodeIds: ReadonlySet<string>, nowMs: number): void {
    for (const value of this.#alone.keys()) if (!values.has(value)) this.#alone.delete(value)
    for (const [value, nodeId] of this.#copies) {
      if (!values.has(value) || !nodeIds.has(nodeId)) this.#copies.delete(value)
    }
    for (const value of values) {
      if (!this.#copies.has(value) && !this.#alone.has(value)) this.#alone.set(value, nowMs)
    }
  }

  #found(value: string, nodeId: string): void {
    if (this.#alone.delete(value)) this.#copies.set(value, nodeId)
  }

  #next(nowMs: number): CopiesEffect | undefined {
    if (this.#alone.size > 0 && this.#unasked.length > 0) {
      this.#asked = this.#unasked.pop()!
      return { type: 'ask', nodeId: this.#asked, values: [...this.#alone.keys()] }
    }
    const alone = (): readonly (readonly [string, number])[] => (this.#hasOtherHosts ? [...this.#alone] : [])
    const isDue = (sinceMs: number): boolean => this.#listedAtMs - sinceMs >= ALONE_MS
    this.#due ??= alone().flatMap(([value, sinceMs]) => (isDue(sinceMs) ? [value] : []))
    const value = this.#due.pop()
    if (value !== undefined) {
      this.#copying = value
      return { type: 'copy', value }
    }
    const [, waitingSinceMs = Infinity] = alone().find(([, sinceMs]) => !isDue(sinceMs)) ?? []
    this.wakeAtMs = Math.min(nowMs + (this.#hasChanged ? SETTLE_MS : LOOK_MS), waitingSinceMs + ALONE_MS)
    return undefined
  }
}
