import { expectAdditions as of090 } from './118ab70/expect-additions.ts'
import { expectAdditions as of070 } from './1b21cb6/expect-additions.ts'
import { expectAdditions as of080 } from './25b5bb7/expect-additions.ts'
import { expectAdditions as of0100 } from './5672282/expect-additions.ts'
import { expectAdditions as of060 } from './eecf225/expect-additions.ts'

/** The checks of the hub data that only some releases have written, by commit. */
export const EXPECT_ADDITIONS: Partial<Record<string, typeof of060>> = {
  eecf225: of060,
  '1b21cb6': of070,
  '25b5bb7': of080,
  '118ab70': of090,
  '5672282': of0100,
}
