export const MAX_INPUT_BYTES = 64 * 1024

/** A callback must not call the scanner. Text is Latin-1, with one character for each byte, and may come in pieces. */
export interface ScannerCallbacks {
  onReason(text: string): void
  onHeaderName(text: string): void
  onHeaderValue(text: string): void
  /** Returns whether the response can have a body. */
  onHeadersComplete(status: number, isKeepAlive: boolean): boolean
  onBody(text: string): void
  onMessageComplete(): void
}

/** Finds the parts of the HTTP/1 responses on one connection. */
export interface Scanner {
  /**
   * Scans at most `MAX_INPUT_BYTES`, and stops at the end of a response. Returns the number of bytes that it has used, or
   * the description of a syntax error.
   */
  execute(bytes: Buffer, callbacks: ScannerCallbacks): number | string
  /** Whether only the end of the connection can end the current body. */
  needsEof(): boolean
  free(): void
}
