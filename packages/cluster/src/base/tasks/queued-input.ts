import type { JournalEntry } from './journal-entry.ts'

/** What an attempt at a queued task gets besides its input. */
export interface QueuedExtras {
  readonly addedAtMs?: number | undefined
  readonly maxAttempts?: number | undefined
  readonly key?: string | undefined
  readonly orderKey?: string | undefined
  readonly dedupKey?: string | undefined
  readonly debounceKey?: string | undefined
  /** See `Details` for these three. */
  readonly ownId?: string | undefined
  readonly restarts?: number | undefined
  readonly epoch?: number | undefined
  /** The W3C `traceparent` of the add. */
  readonly trace?: string | undefined
  readonly journal?: readonly JournalEntry[] | undefined
  /** Only for a child: a larger result goes into the journal of its parent as a reference. */
  readonly inlineBytes?: number | undefined
  /** The leader wants the log of each attempt. */
  readonly keepsLog?: true | undefined
  /** The task has `maxLosses`, so it may begin again even if it has one attempt. */
  readonly mayBeLost?: true | undefined
  /** Earlier attempts and losses have left the task no further attempt. */
  readonly isLast?: true | undefined
  /** The task has been a dead letter. */
  readonly wasDead?: true | undefined
  /** It died of an `UnrecoverableError`, so any attempt may be its last. */
  readonly wasUnrecoverable?: true | undefined
  /** The time from the assignment to the task's deadline. */
  readonly expiresInMs?: number | undefined
  /** How much longer the caller of a durable call waits. */
  readonly callTimeoutMs?: number | undefined
}

/** The line that a leader sends for a task of a queue. */
export interface QueuedInput {
  readonly taskId: string
  readonly input: string
  readonly extras: QueuedExtras | undefined
}

/** Tabs separate the parts, because an encoded value contains none. */
export function encodeQueuedInput({ taskId, input, extras }: QueuedInput): string {
  return extras === undefined ? `${taskId}\t${input}` : `${taskId}\t${input}\t${JSON.stringify(extras)}`
}

/** The end of the line of a task that has no other extras. */
export function plainExtrasOf(addedAtMs: number, maxAttempts: number): string {
  return `\t[${addedAtMs},${maxAttempts}]`
}

/** Neighbours were mostly added in the same millisecond, and parsing costs as much as a small task. */
let lastPlain: { readonly text: string; readonly extras: QueuedExtras } | undefined

/** Reads one field without parsing a journal. */
export function keepsLog(line: string): boolean {
  return line.includes('"keepsLog":true', line.lastIndexOf('\t'))
}

export function decodeQueuedInput(line: string): QueuedInput {
  const first = line.indexOf('\t')
  const second = line.indexOf('\t', first + 1)
  return {
    taskId: line.slice(0, first),
    input: second < 0 ? line.slice(first + 1) : line.slice(first + 1, second),
    extras: second < 0 ? undefined : extrasOf(line.slice(second + 1)),
  }
}

function extrasOf(text: string): QueuedExtras {
  if (text === lastPlain?.text) return lastPlain.extras
  if (!text.startsWith('[')) return JSON.parse(text) as QueuedExtras
  const [addedAtMs, maxAttempts] = JSON.parse(text) as [number, number]
  lastPlain = { text, extras: { addedAtMs, maxAttempts } }
  return lastPlain.extras
}
