// A waiter of a `Lock` needs only two facts: which earlier contenders are left, and whether its own znode exists. Near the head
// of a long line, it is cheaper to ask for these znodes than to list the whole line again.

import { isPresent, oncePerList, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { inOrder } from './contenders.ts'

/** A shorter line is cheap to list. */
const MIN_LENGTH = 32
/** The most znodes that one waiter asks for. */
const MAX_QUESTIONS = 16

/**
 * Nobody takes the place of such a znode, so no contender can appear ahead of a waiter. A downgrade of a write lock and a
 * hand-over of an election both create a znode with an old sequence number.
 */
const PLAIN_LOCK = /-lock-\d+$/

/** The contenders of a list that are not known to be gone. */
const remainingOf = oncePerList(children => [...inOrder(children)])

const lines = new WeakMap<ZooKeeper, Map<string, LongLine>>()

/** The newest list of a lock with a long line. The contenders of one client share it, so the memory holds only one list. */
export class LongLine {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #users = new Set<object>()
  #children: readonly string[] = []

  private constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
  }

  /** Keeps the list until each `user` has left. Returns `undefined` if the line has not been long. */
  static keep(zk: ZooKeeper, path: string, children: readonly string[], user: object): LongLine | undefined {
    if (children.length < MIN_LENGTH && lines.get(zk)?.has(path) !== true) return undefined
    const byPath = lines.get(zk) ?? new Map<string, LongLine>()
    const line = byPath.get(path) ?? new LongLine(zk, path)
    lines.set(zk, byPath.set(path, line))
    line.#children = children
    line.#users.add(user)
    return line
  }

  leave(user: object): void {
    if (this.#users.delete(user) && this.#users.size === 0) lines.get(this.#zk)!.delete(this.#path)
  }

  /** Reads which contenders up to `own` still exist, in their order. Returns `undefined` if that needs a new list. */
  readUpTo(own: string | undefined): Promise<readonly string[]> | undefined {
    const remaining = remainingOf(this.#children)
    const names = remaining.slice(0, remaining.slice(0, MAX_QUESTIONS).findIndex(name => name === own) + 1)
    if (names.length === 0 || !names.every(name => PLAIN_LOCK.test(name))) return undefined
    // The server answers in order. So `own` exists at a time when the missing contenders are gone, as in a list.
    const answers = names.map(name => isPresent(this.#zk.exists(childPath(this.#path, name))))
    return Promise.all(answers).then(arePresent => {
      const gone = names.filter((_, at) => !arePresent[at])
      for (const name of gone) if (remaining.includes(name)) remaining.splice(remaining.indexOf(name), 1)
      return names.filter((_, at) => arePresent[at])
    })
  }
}
