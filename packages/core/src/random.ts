/** The port for randomness. A simulation can repeat a run with the same seed. */
export interface Random {
  /** `length` unpredictable bytes. */
  bytes(length: number): Uint8Array
  /** Returns a number that is uniform in [0, 1). */
  float(): number
  /** A faster source of what the function `uuid` returns. @internal */
  uuid?(): string
}

/** Returns a random (version 4) UUID of RFC 9562 in lower case. @internal */
export function uuid(random: Random): string {
  if (random.uuid !== undefined) return random.uuid()
  const bytes = random.bytes(16)
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  const hex = Buffer.from(bytes.buffer, bytes.byteOffset, 16).toString('hex')
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}

/** Shuffles the array in place (Fisher-Yates) and returns it. @internal */
export function shuffle<T>(random: Random, items: T[]): T[] {
  for (let i = items.length - 1; i > 0; i--) {
    const j = Math.floor(random.float() * (i + 1))
    const swapped = items[i]!
    items[i] = items[j]!
    items[j] = swapped
  }
  return items
}
