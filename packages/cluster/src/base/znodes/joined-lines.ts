/** V8 maps fresh memory for each string above 128 KiB. Its page faults cost several times as much as the copy. */
const PIECE_CHARS = 32 * 1024
const NEWLINE = 10

/** Writes what `lines.join('\n')` would give, but creates no long string. */
export class JoinedLines {
  /** The size in UTF-8. */
  readonly bytes: number = 0
  readonly #pieces: string[] = []

  constructor(lines: readonly string[]) {
    for (let start = 0, end = 0; start < lines.length; start = end) {
      for (let chars = 0; end < lines.length && chars < PIECE_CHARS; end++) chars += lines[end]!.length + 1
      const piece = (end - start === lines.length ? lines : lines.slice(start, end)).join('\n')
      this.bytes += Buffer.byteLength(piece) + (start === 0 ? 0 : 1)
      this.#pieces.push(piece)
    }
  }

  /** Returns the position behind the text. */
  writeTo(buffer: Buffer, start: number): number {
    let at = start
    for (const [index, piece] of this.#pieces.entries()) {
      if (index > 0) buffer[at++] = NEWLINE
      at += buffer.write(piece, at)
    }
    return at
  }
}
