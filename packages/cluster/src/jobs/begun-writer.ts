import { withBegun, type Begun } from '../znodes/segment.ts'

/** Keeps the lists of begun tasks of one job durable. They share a znode, so changes gather while a write is in flight. */
export class BegunWriter {
  readonly #write: (lists: readonly Begun[]) => Promise<void>
  readonly #isOpen: (index: number) => boolean
  #lists: readonly Begun[]
  #last: Promise<void> = Promise.resolve()
  /** The write that has not begun yet. */
  #next: Promise<void> | undefined

  /** `isOpen` tells whether a task still lacks a durable result. */
  constructor(
    lists: readonly Begun[],
    isOpen: (index: number) => boolean,
    write: (lists: readonly Begun[]) => Promise<void>,
  ) {
    this.#lists = lists
    this.#isOpen = isOpen
    this.#write = write
  }

  /** Resolves when this list is durable. After a failed write, all later calls reject. */
  keep(begun: Begun): Promise<void> {
    this.#lists = withBegun(this.#lists, begun, this.#isOpen)
    return (this.#next ??= this.#last =
      this.#last.then(() => {
        this.#next = undefined
        return this.#write(this.#lists)
      }))
  }
}
