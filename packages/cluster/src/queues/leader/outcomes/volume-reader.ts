import { deferred } from '@conclave/core'
import type { Found, TermObjects } from '../../../storage/store/term-objects.ts'
import { hasChecksum } from '../../../base/znodes/checksum.ts'
import { CHANGED, type Damage } from '../../../base/znodes/damage.ts'
import { decodeBundle, type LoosePage } from '../../archive/bundle.ts'
import { decodeContents, type BlockEntry, type BundleEntry, type Contents } from '../../archive/contents.ts'
import { IndexBlock } from '../../archive/index-block.ts'
import { countOf } from '../../ledger/outcomes/outcome-summary.ts'
import type { Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import { LOST } from '../../model/lost.ts'

const CACHE_BYTES = 8 * 1024 * 1024

export interface ObjectDamage extends Omit<Damage, 'path'> {
  readonly object: string
  readonly volume: Volume
  /** `copy`: the other copy is intact. */
  readonly part: 'bundle' | 'block' | 'contents' | 'copy'
}

/** Reads the objects of volumes through a cache. A damaged object is reported, and reads as `undefined`. */
export class VolumeReader {
  readonly #objects: Pick<TermObjects, 'read'>
  readonly #onDamage: (damage: ObjectDamage) => void
  /** The least recently used first. Callers share one read of an object, however long the store is down. */
  readonly #cache = new Map<string, { readonly value: Promise<unknown>; bytes: number }>()
  #cachedBytes = 0

  constructor(objects: Pick<TermObjects, 'read'>, onDamage: (damage: ObjectDamage) => void) {
    this.#objects = objects
    this.#onDamage = onDamage
  }

  contents(volume: Volume): Promise<Contents | undefined> {
    const lost = `the outcomes of ${volume.outcomes} tasks`
    return this.#get(volume.contents, decodeContents, { volume, part: 'contents', lost })
  }

  block(volume: Volume, { copies }: BlockEntry): Promise<IndexBlock | undefined> {
    return this.#get(copies, IndexBlock.decode, { volume, part: 'block', lost: LOST.outcomes.lost })
  }

  bundle(volume: Volume, { object, tallies }: BundleEntry): Promise<LoosePage[] | undefined> {
    const lost = `the outcomes of ${countOf(tallies)} tasks`
    return this.#get([object], decodeBundle, { volume, part: 'bundle', lost })
  }

  forget(names: readonly string[]): void {
    for (const name of names) {
      // A read in flight has no size yet, and must stay shared.
      const bytes = this.#cache.get(name)?.bytes ?? 0
      if (bytes > 0) this.#cache.delete(name)
      this.#cachedBytes -= bytes
    }
  }

  #get<T>(
    copies: readonly string[],
    decode: (data: Buffer, path: string) => T,
    loss: Pick<ObjectDamage, 'volume' | 'part' | 'lost'>,
  ): Promise<T | undefined> {
    const name = copies[0]!
    const entry = this.#cache.get(name) ?? { value: this.#read(copies, decode, loss), bytes: 0 }
    this.#cache.delete(name)
    this.#cache.set(name, entry)
    return entry.value as Promise<T | undefined>
  }

  async #read<T>(
    copies: readonly string[],
    decode: (data: Buffer, path: string) => T,
    loss: Pick<ObjectDamage, 'volume' | 'part' | 'lost'>,
  ): Promise<T | undefined> {
    const problems: Pick<ObjectDamage, 'object' | 'problem'>[] = []
    for await (const [object, found] of this.#answers(copies)) {
      const decoded = decodeFound(found, object, decode)
      if (decoded.problem !== undefined) {
        problems.push({ object, problem: decoded.problem })
        continue
      }
      this.#keep(copies[0]!, decoded.bytes)
      for (const each of problems) this.#onDamage({ ...loss, ...each, part: 'copy', lost: LOST.nothing.lost })
      return decoded.value
    }
    // Somebody may put the object back.
    this.#cache.delete(copies[0]!)
    for (const each of problems) this.#onDamage({ ...loss, ...each })
    return undefined
  }

  /** Yields the copies in turn. An unreadable copy comes last, whenever the store gives it. */
  async *#answers(copies: readonly string[]): AsyncGenerator<readonly [string, Found]> {
    const late = new Map<string, Promise<readonly [string, Found]>>()
    for (const name of copies) {
      const unreadable = deferred()
      const read = this.#objects.read(name, unreadable.resolve).then(found => [name, found] as const)
      const answer = await Promise.race([read, unreadable.promise])
      if (answer === undefined) late.set(name, read)
      else yield answer
    }
    while (late.size > 0) {
      const answer = await Promise.race(late.values())
      late.delete(answer[0])
      yield answer
    }
  }

  #keep(name: string, bytes: number): void {
    this.#cache.get(name)!.bytes = bytes
    this.#cachedBytes += bytes
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedBytes <= CACHE_BYTES) return
      this.forget([oldest])
    }
  }
}

export type Decoded<T> =
  | { readonly value: T; readonly bytes: number; readonly problem?: undefined }
  | { readonly value?: undefined; readonly problem: string }

export function decodeFound<T>(
  found: Found,
  name: string,
  decode: (data: Buffer, path: string) => T,
): Decoded<T> {
  if ('problem' in found) return found
  if (!hasChecksum(found.data)) return { problem: CHANGED }
  try {
    return { value: decode(found.data, name), bytes: found.data.length }
  } catch {
    return { problem: CHANGED }
  }
}
