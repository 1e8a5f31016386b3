import { parseJsonText, readTextPieces, TEXT_LIMITS, TextTooLargeError, UsageError } from '@conclave/core'
import type { ByteSource } from './byte-source.ts'

/** Yields the items of one JSON array. Only an item has a limit, so the array can have any size, also on one line. */
export async function* readJsonArray(
  { bytes, name }: ByteSource,
  maxItemBytes: number = TEXT_LIMITS.maxLineBytes,
): AsyncGenerator<unknown> {
  const splitter = new ArraySplitter(name, maxItemBytes)
  for await (const piece of readTextPieces(bytes, name)) yield* splitter.push(piece)
  splitter.end()
}

/** Finds the commas between the items. `parseJsonText` judges the text between two of them. */
class ArraySplitter {
  readonly #source: string
  readonly #maxItemBytes: number
  #state: 'before' | 'inside' | 'after' = 'before'
  /** The brackets that are open within the item. */
  #depth = 0
  #isInString = false
  #isEscaped = false
  #hasItems = false
  #item = ''
  #itemBytes = 0
  #itemStart = { line: 1, column: 1 }
  #line = 1
  #column = 1
  #previous = ''

  constructor(source: string, maxItemBytes: number) {
    this.#source = source
    this.#maxItemBytes = maxItemBytes
  }

  *push(piece: string): Generator<unknown> {
    let start = 0
    for (let i = 0; i < piece.length; i++) {
      const character = piece[i]!
      this.#advance(character)
      if (this.#state === 'inside') {
        if (!this.#endsItem(character)) continue
        this.#append(piece.slice(start, i))
        yield* this.#finishItem(character)
      } else this.#skipOutside(character)
      start = i + 1
      this.#itemStart = { line: this.#line, column: this.#column }
    }
    if (this.#state === 'inside') this.#append(piece.slice(start))
  }

  end(): void {
    if (this.#state !== 'inside') return
    // A missing quote or bracket within the item is the better explanation.
    if (this.#item.trim() !== '') this.#parseItem()
    throw this.#refusal('is not JSON: the array lacks its closing ]')
  }

  #advance(character: string): void {
    if (character === '\r' || (character === '\n' && this.#previous !== '\r')) this.#line++
    this.#column = character === '\r' || character === '\n' ? 1 : this.#column + 1
    this.#previous = character
  }

  #skipOutside(character: string): void {
    if (/\s/.test(character)) return
    const advice = 'for one value on each line, use --format ndjson'
    if (this.#state === 'after') throw this.#refusal(`has more text after the array (${advice})`)
    if (character !== '[') throw this.#refusal(`does not begin a JSON array (${advice})`)
    this.#state = 'inside'
  }

  #endsItem(character: string): boolean {
    if (this.#isEscaped) this.#isEscaped = false
    else if (character === '"') this.#isInString = !this.#isInString
    else if (this.#isInString) this.#isEscaped = character === '\\'
    else if (character === '[' || character === '{') this.#depth++
    else if (this.#depth === 0) return character === ',' || character === ']'
    else if (character === ']' || character === '}') this.#depth--
    return false
  }

  #append(text: string): void {
    this.#item += text
    this.#itemBytes += Buffer.byteLength(text)
    if (this.#itemBytes <= this.#maxItemBytes) return
    throw new TextTooLargeError(
      `the item in line ${this.#itemStart.line} of ${this.#source}`,
      this.#maxItemBytes,
    )
  }

  *#finishItem(end: string): Generator<unknown> {
    if (/\S/.test(this.#item)) yield this.#parseItem()
    else if (this.#hasItems || end === ',') {
      throw this.#refusal(`is not JSON: at column ${this.#column - 1}, a value is missing before the ${end}`)
    }
    this.#hasItems = true
    this.#item = ''
    this.#itemBytes = 0
    if (end === ']') this.#state = 'after'
  }

  #parseItem(): unknown {
    return parseJsonText(this.#item, this.#source, this.#itemStart)
  }

  #refusal(cause: string): UsageError {
    return new UsageError(`line ${this.#line} of ${this.#source} ${cause}`)
  }
}
