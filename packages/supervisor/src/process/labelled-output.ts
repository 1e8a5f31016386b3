import type { Readable, Writable } from 'node:stream'
import { isRecord, parseJson } from '@conclave/core'

/** A longer line is split. */
export const MAX_LINE_BYTES = 1024 * 1024
/** Back-pressure cannot slow down a replica that has ended. So output is dropped while this much waits for the reader. */
export const MAX_UNREAD_BYTES = 8 * 1024 * 1024

/** Spares most text lines a failing parse. An indented string or number belongs to a longer text. */
const LIKE_JSON = /^(?:\s*\{.*\}|\s*\[.*\]|".*"|-?\d[\d.eE+-]*|true|false|null)\s*$/s
const JSON_START = /^\s*[{["]/
const MAX_CONTINUATION_BYTES = 3

/** The bytes dropped for each sink since its last line. */
const droppedBytes = new WeakMap<Writable, number>()

/** Gets whole lines, with and without their labels. Each character is one byte. */
export type LineTap = (labelled: string, plain: string) => void

/** A `LineTap` for both streams of a replica. @internal */
export type OutputTap = (
  labelled: string,
  source: { readonly plain: string; readonly isError: boolean },
) => void

/** Copies the output of a replica to a stream of the agent, in whole lines that name the replica. A slow reader slows the replica down. */
export class LabelledOutput {
  /** Resolves when the source has no more output. */
  readonly ended: Promise<void>
  readonly #source: Readable
  readonly #sink: Writable
  readonly #label: string
  readonly #tap: LineTap | undefined
  /** The unfinished line. Latin-1 keeps the bytes of any encoding. */
  #rest = ''
  /** Set once a part of the unfinished line is written. */
  #splitAs: 'json' | 'text' | undefined
  /** The lines of the present chunk, without labels. */
  #plain = ''
  #isFlushing = false

  constructor(source: Readable, sink: Writable, label: string, tap?: LineTap) {
    this.#tap = tap
    this.#source = source
    this.#sink = sink
    this.#label = label
    if (!droppedBytes.has(sink)) {
      droppedBytes.set(sink, 0)
      // The replicas must outlive the reader of their logs.
      sink.on('error', () => {})
    }
    source
      .setEncoding('latin1')
      .on('data', (text: string) => this.#onText(text))
      .on('error', () => {})
    this.ended = new Promise(resolve =>
      source.on('close', () => {
        if (this.#rest !== '') this.#onText('\n')
        resolve()
      }),
    )
  }

  /** Call this when the replica has ended. */
  flush(): void {
    this.#isFlushing = true
    this.#source.resume()
  }

  #onText(text: string): void {
    let output = ''
    for (const [index, part] of text.split('\n').entries()) {
      if (index > 0) output += this.#takeLine()
      this.#rest += part
      while (this.#rest.length > MAX_LINE_BYTES) output += this.#takePart()
    }
    if (output !== '') this.#write(output)
  }

  #takeLine(): string {
    this.#plain += `${this.#rest}\n`
    const output =
      this.#splitAs === undefined ? this.#labelLine(this.#rest) : this.#labelPart(this.#rest, true)
    this.#rest = ''
    this.#splitAs = undefined
    return output
  }

  /** Cuts an overlong line between two UTF-8 characters. */
  #takePart(): string {
    let end = MAX_LINE_BYTES
    while (end > MAX_LINE_BYTES - MAX_CONTINUATION_BYTES && (this.#rest.charCodeAt(end) & 0xc0) === 0x80)
      end--
    const part = this.#rest.slice(0, end)
    this.#plain += `${part}\n`
    this.#rest = this.#rest.slice(end)
    this.#splitAs ??= JSON_START.test(part) ? 'json' : 'text'
    return this.#labelPart(part, false)
  }

  #labelLine(line: string): string {
    const value = LIKE_JSON.test(line) ? parseJson(Buffer.from(line, 'latin1')) : undefined
    if (value === undefined) return this.#labelText(line)
    // Serializing the value again would round large numbers.
    const head = `{"conclaveCopy":"${this.#label}"`
    if (!isRecord(value)) return `${head},"value":${line.trim()}}\n`
    return `${head}${Object.keys(value).length === 0 ? '' : ','}${line.trimStart().slice(1)}\n`
  }

  /** Each part is a line of its own. Streaming an endless line would hold up the output of all other replicas. */
  #labelPart(part: string, isLast: boolean): string {
    if (this.#splitAs === 'text') return this.#labelText(part)
    return `${JSON.stringify({ conclaveCopy: this.#label, part, isLast })}\n`
  }

  #labelText(text: string): string {
    return `${this.#label} | ${text}\n`
  }

  #write(output: string): void {
    this.#tap?.(output, this.#plain)
    this.#plain = ''
    const sink = this.#sink
    const dropped = droppedBytes.get(sink)!
    const mustDrop = sink.writableLength > MAX_UNREAD_BYTES
    droppedBytes.set(sink, mustDrop ? dropped + output.length : 0)
    if (mustDrop) return
    if (dropped > 0) sink.write(`conclave | dropped ${dropped} bytes of output, because nobody read them\n`)
    const hasRoom = sink.write(output, 'latin1', () => this.#source.resume())
    if (!hasRoom && !this.#isFlushing) this.#source.pause()
  }
}
