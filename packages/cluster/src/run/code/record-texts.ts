import type { Span } from './code-record.ts'

/** Collects the texts of a record outside the heap, whose limit belongs to the tasks. */
export class RecordTexts {
  readonly #maxBytes: number
  readonly #chunks: Buffer[] = []
  #size = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  hasRoom(bytes: number): boolean {
    return this.#size + bytes <= this.#maxBytes
  }

  /** Returns `undefined` if the text is beyond the limit. */
  add(text: Buffer | string): Span | undefined {
    return this.hasRoom(Buffer.byteLength(text)) ? this.#append(text) : undefined
  }

  /** The index does not count towards the limit. It has an entry for each resolution. */
  finish(index: string): { readonly bytes: SharedArrayBuffer; readonly index: Span } {
    const span = this.#append(index)
    const bytes = new SharedArrayBuffer(this.#size)
    const view = Buffer.from(bytes)
    let at = 0
    for (const chunk of this.#chunks.splice(0)) at += chunk.copy(view, at)
    return { bytes, index: span }
  }

  #append(text: Buffer | string): Span {
    const chunk = typeof text === 'string' ? Buffer.from(text) : text
    this.#chunks.push(chunk)
    return [this.#size, (this.#size += chunk.length)]
  }
}
