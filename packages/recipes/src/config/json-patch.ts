import { membersOf, textsOf } from './json-members.ts'
import { isIdentical, isSame, originsOf, snapshotOf, type Snapshot } from './value-snapshot.ts'

type Path = readonly string[]

/** A part of the stored text, with what the schema has made of it. A default has no text. */
interface Source {
  readonly text: string | undefined
  readonly known: Snapshot | undefined
}

/** A part of the value before the change, with its place after the change. */
interface Part {
  readonly path: Path
  readonly known: Snapshot
}

/** Applies the difference between two values to the stored text. Everything else keeps its characters. */
export class JsonPatch {
  /** `undefined` if JSON cannot represent the new value. */
  readonly text: string | undefined
  /** Untouched parts whose stored text is not certain. The schema must still yield them. */
  readonly assumed: Part[] = []
  /** Changed parts that were not stored. The schema may have computed them. */
  readonly added: Part[] = []
  /** Arrays whose elements cannot be traced to the stored elements. */
  readonly untraceable: Path[] = []
  /** Finds the text of an object that has moved. */
  readonly #sources = new Map<unknown, Source>()
  readonly #defaults: 'omit' | 'write'

  /** `defaults` applies to the untouched fields of a changed object that was not stored. */
  constructor(stored: Source, next: Snapshot, defaults: 'omit' | 'write') {
    this.#defaults = defaults
    this.#index(stored)
    this.text = this.#write(stored, next, [])
  }

  #index({ text, known }: Source): void {
    if (text === undefined || known === undefined || known.kind === 'leaf') return
    this.#sources.set(known.value, { text, known })
    for (const [key, each] of textsOf(text)) this.#index({ text: each, known: known.children.get(key) })
  }

  #write(inPlace: Source, next: Snapshot, path: Path): string | undefined {
    const hasStayed = inPlace.known?.value === next.value
    const { text, known } = hasStayed ? inPlace : (this.#sources.get(next.value) ?? inPlace)
    if (known !== undefined && isSame(known, next)) {
      if (text !== undefined) return text
      this.assumed.push({ path, known })
      return JSON.stringify(next.value)
    }
    if (next.kind === 'leaf')
      return text !== undefined && JSON.parse(text) === next.value ? text : JSON.stringify(next.value)
    const isComparable = known?.kind === next.kind
    const source = {
      known: isComparable ? known : undefined,
      text: isComparable && text?.startsWith(next.kind === 'array' ? '[' : '{') ? text : undefined,
    }
    return next.kind === 'array'
      ? this.#writeArray(source, next, path)
      : this.#writeObject(source, next, path)
  }

  #writeObject({ text, known }: Source, next: Snapshot, path: Path): string {
    const members = membersOf(text ?? '{}')
    const byKey = new Map(members.map(member => [member.key, member]))
    const parts: string[] = []
    for (const member of members) {
      const { key, head, tail } = member
      const [old, now] = [known?.children.get(key), next.children.get(key)]
      if (old !== undefined && now === undefined) continue
      const isUnseen = now === undefined || byKey.get(key) !== member
      const written = isUnseen
        ? member.text
        : this.#write({ text: member.text, known: old }, now, [...path, key])
      if (written !== undefined) parts.push(head + written + tail)
    }
    for (const [key, now] of next.children) {
      if (byKey.has(key)) continue
      const old = known?.children.get(key)
      if (old !== undefined) {
        const part = { path: [...path, key], known: old }
        if (!isSame(old, now)) this.added.push(part)
        else if (text !== undefined) continue
        else if (this.#defaults === 'omit') {
          this.assumed.push(part)
          continue
        }
      }
      const written = this.#write({ text: undefined, known: old }, now, [...path, key])
      if (written !== undefined) parts.push(`${JSON.stringify(key)}:${written}`)
    }
    return `{${parts.join()}}`
  }

  #writeArray({ text, known }: Source, next: Snapshot, path: Path): string {
    const members = membersOf(text ?? '[]')
    const [olds, nows] = [[...(known?.children.values() ?? [])], [...next.children.values()]]
    const stored = members.map(member => snapshotOf(JSON.parse(member.text)))
    // A schema may have sorted or filtered the elements.
    const places = originsOf(stored, olds)
    const isTraced = places.every(
      (place, i) => place !== undefined && (olds[i]!.kind !== 'leaf' || isSame(stored[place], olds[i])),
    )
    const texts = olds.map((_, i) => members[isTraced ? places[i]! : i]?.text)
    const origins = originsOf(olds, nows)
    const used = new Set(origins)
    const removed = nows.length < olds.length ? [...olds.keys()].filter(i => !used.has(i)) : []
    const parts = nows.map((now, at) => {
      const from = origins[at] ?? -1
      const [old, place] = [olds[from], [...path, String(at)]]
      if (old !== undefined && text !== undefined) {
        const hasTwin =
          !isIdentical(old, now) && removed.some(i => isSame(olds[i], old) && texts[i] !== texts[from])
        if (hasTwin || members.length > olds.length) this.untraceable.push(path)
        if (isSame(old, now)) this.assumed.push({ path: place, known: old })
      }
      const written = this.#write({ text: texts[from], known: old }, now, place) ?? 'null'
      return (members[at]?.head ?? '') + written + (members[at]?.tail ?? '')
    })
    return `[${parts.join()}]`
  }
}
