/** V8 maps fresh memory for each string above 128 KiB. Its page faults cost several times as much as the copy. */
const PIECE_CHARS = 32 * 1024

/** Writes what `lines.join('\n')` would give, but creates no long string. */
export class JoinedLines {
  /** The size in UTF-8. */
  readonly bytes: number = 0
  readonly #pieces: string[] = []

  /** `head` comes before the lines. */
  constructor(lines: readonly string[], head?: string) {
    let piece = head
    for (let at = 0; at < lines.length; at++) {
      if (piece === undefined) piece = lines[at]!
      else if (piece.length < PIECE_CHARS) piece += `\n${lines[at]}`
      else {
        this.bytes += this.#add(piece)
        piece = `\n${lines[at]}`
      }
    }
    if (piece !== undefined) this.bytes += this.#add(piece)
  }

  #add(piece: string): number {
    this.#pieces.push(piece)
    return Buffer.byteLength(piece)
  }

  /** Returns the position behind the text. */
  writeTo(buffer: Buffer, start: number): number {
    let at = start
    for (const piece of this.#pieces) at += buffer.write(piece, at)
    return at
  }
}
