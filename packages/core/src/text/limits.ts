import { ConclaveError } from '../errors.ts'

/** The default limits for the text that users bring. @internal */
export const TEXT_LIMITS = Object.freeze({
  /** One line of a stream. The stream itself can have any size. */
  maxLineBytes: 64 * 2 ** 20,
  /** A text that is read as a whole, such as a file with settings. */
  maxBytes: 64 * 2 ** 20,
  /** Arrays and objects inside each other. At a few thousand, `JSON.stringify` overflows the stack. */
  maxDepth: 1_000,
})

/** An input or one of its lines is larger than its limit. The rest was not read. */
export class TextTooLargeError extends ConclaveError {
  override readonly name = 'TextTooLargeError'
  constructor(place: string, maxBytes: number) {
    super(`${place} is larger than the limit of ${describeLimit(maxBytes)}`, { code: 'TEXT_TOO_LARGE' })
  }
}

function describeLimit(bytes: number): string {
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20} MB`
  return `${bytes.toLocaleString('en')} bytes`
}
