import { AbortedError } from '@conclave/client'
import { QueueFullError, TaskNotFoundError } from '../model/errors.ts'
import type { Command } from '../model/messages.ts'
import { refusalOf, type Entry, newEntry } from './outbox.ts'
import type { QueueConnection } from './queue-connection.ts'
import { formatReference } from './task-reference.ts'

/** Resolves when the command is durable. Like an add, it is applied exactly once, and needs no leader. */
export function sendCommand(
  connection: QueueConnection,
  command: Command,
  line: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  return connection.sheddable('the change of a queue', signal, own =>
    pushCommand(connection, command, line, own),
  )
}

function pushCommand(
  connection: QueueConnection,
  command: Command,
  line: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle: Entry['resolve'] = (_id, status) => {
      if (status?.[1] === 'refused' && status[3] !== undefined)
        reject(new QueueFullError(status[3], status[2]))
      else if (status?.[1] === 'refused') reject(refusalOf(command, status[2]))
      else if (status?.[1] === 'missing' && command.type === 'send') {
        const id = formatReference(command.id)
        reject(new TaskNotFoundError(id, `there is no task '${id}', or it has ended`))
      } else resolve()
    }
    const entry = newEntry(
      { what: command, line, waitMs: connection.waitMs },
      connection.clock,
      settle,
      reject,
    )
    // Only events need room. A pause or a cancellation must always pass, because it may be what ends the
    // overload.
    if (command.type === 'send') connection.openAdds.assertRoom()
    pushAbortable(connection, [connection.openAdds.track(entry)], signal)
  })
}

/** The entries must all settle one promise. */
export function pushAbortable(
  target: Pick<QueueConnection, 'push'>,
  entries: readonly Entry[],
  signal: AbortSignal | undefined,
): void {
  if (signal !== undefined) {
    const onAbort = (): void => {
      const open = entries.filter(({ isOver }) => !isOver)
      const outcome = open.some(({ isSent }) => isSent) ? 'unknown' : 'not-applied'
      for (const entry of open) entry.isOver = true
      open[0]?.reject(new AbortedError({ operation: 'add', outcome, cause: signal.reason as unknown }))
    }
    if (signal.aborted) return onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    // The entries of one queue end in order.
    const last = entries.at(-1)!
    const { resolve, reject } = last
    const forget = (): void => signal.removeEventListener('abort', onAbort)
    last.resolve = (id, status) => (forget(), resolve(id, status))
    last.reject = error => (forget(), reject(error))
  }
  for (const entry of entries) target.push(entry)
}
