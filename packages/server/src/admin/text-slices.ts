import type { Turns } from '@conclave/core'

/** Creating this many characters takes well below a millisecond. */
const SLICE_LENGTH = 16 << 10

/** Text in parts. A generator creates each part on demand. */
export type TextParts = Iterable<string>

/**
 * Joins small parts to slices. All answers that share `turns` together create one slice per turn of the event
 * loop. So long answers need little memory and delay no client. Errors of `make` reject the iteration.
 */
export async function* inSlices(
  make: () => TextParts | Promise<TextParts>,
  turns: Turns,
): AsyncGenerator<string, void, void> {
  await turns.next()
  let slice = ''
  for (const part of await make()) {
    slice += part
    if (slice.length < SLICE_LENGTH) continue
    yield slice
    slice = ''
    await turns.next()
  }
  if (slice !== '') yield slice
}
