import type { Server } from 'node:net'

/** A flood of connections must not stop the requests either. */
const MAX_HELD_TURNS = 512

/**
 * Node.js accepts one connection in each turn of the event loop, and an overloaded proxy has long turns. New clients would then time
 * out in the kernel's backlog instead of getting an answer. So the returned function defers new work until that backlog is empty.
 */
export function acceptFirst(server: Server): (work: () => void) => void {
  let held: (() => void)[] | undefined
  let hasAccepted = false
  const onTurn = (turn: number): void => {
    if (hasAccepted && turn < MAX_HELD_TURNS) {
      hasAccepted = false
      setImmediate(onTurn, turn + 1)
      return
    }
    const due = held!
    held = undefined
    for (const work of due) work()
  }
  server.on('connection', () => {
    hasAccepted = true
    if (held === undefined) setImmediate(onTurn, 0)
    held ??= []
  })
  return work => {
    if (held === undefined) work()
    else held.push(work)
  }
}
