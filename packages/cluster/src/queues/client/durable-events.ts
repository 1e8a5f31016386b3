import type { TaskEvent } from '../../base/tasks/task-event.ts'
import type { Note } from '../model/notes.ts'

/** A durable line may be cut, so only its start identifies it. */
const KEY_CHARS = 100

/**
 * Yields the events that the history of a task has, and those that the nodes still keep, each once. `read`
 * asks the nodes. They may have lines that the history had no room for, and they have all of a running
 * attempt.
 */
export async function* withDurableEvents(
  notes: readonly Note[],
  follow: boolean,
  read: (follow: boolean) => AsyncIterable<TaskEvent>,
): AsyncGenerator<TaskEvent, void, undefined> {
  const durable = notes.flatMap(eventsOf)
  if (durable.length === 0) return yield* read(follow)
  const kept: TaskEvent[] = []
  for await (const event of read(false)) kept.push(event)
  const told = kept.filter(event => event.type !== 'dropped')
  const isNew = newTo(told)
  const all = [...durable.filter(isNew), ...told].sort((a, b) => timeOf(a) - timeOf(b))
  yield* gapsOf(notes, kept, all)
  yield* all
  if (!follow) return
  const isLater = newTo(kept)
  for await (const event of read(true)) if (isLater(event)) yield event
}

function eventsOf(note: Note): TaskEvent[] {
  if (note.type !== 'attempt' || note.log === undefined) return []
  const { lines, progress } = note.log
  const place = { index: 0, attempt: note.attempt, workerId: note.workerId ?? '' }
  const events = lines.map(([type, atMs, text]): TaskEvent => ({ type, text, ...place, atMs }))
  if (progress !== undefined)
    events.push({ type: 'progress', value: progress[1], ...place, atMs: progress[0] })
  return events
}

/** Counts the events of each worker that both sources lack. The source with the larger total is right. */
function gapsOf(
  notes: readonly Note[],
  kept: readonly TaskEvent[],
  shown: readonly TaskEvent[],
): TaskEvent[] {
  const durable = notes.flatMap((note): TaskEvent[] =>
    note.type === 'attempt' && note.log !== undefined
      ? [...eventsOf(note), { type: 'dropped', count: note.log.dropped ?? 0, workerId: note.workerId ?? '' }]
      : [],
  )
  // A node keeps the events of all its pools together.
  const nodeOf = ({ workerId }: TaskEvent): string => workerId.split('/', 1)[0]!
  const countOf = (events: readonly TaskEvent[], node: string): number =>
    events
      .filter(event => nodeOf(event) === node)
      .reduce((sum, event) => sum + (event.type === 'dropped' ? event.count : 1), 0)
  return [...new Set([...durable, ...kept].map(nodeOf))].flatMap(workerId => {
    const count = Math.max(countOf(durable, workerId), countOf(kept, workerId)) - countOf(shown, workerId)
    return count > 0 ? { type: 'dropped', count, workerId } : []
  })
}

/** Returns a test that passes each event except one copy of each known event. */
function newTo(known: readonly TaskEvent[]): (event: TaskEvent) => boolean {
  const counts = new Map<string, number>()
  for (const key of known.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1)
  return event => {
    const key = keyOf(event)
    const count = counts.get(key) ?? 0
    if (count > 0) counts.set(key, count - 1)
    return count === 0
  }
}

function keyOf(event: TaskEvent): string {
  if (event.type === 'dropped') return `${event.workerId} ${event.count}`
  const text = event.type === 'progress' ? JSON.stringify(event.value) : event.text
  return `${event.type} ${event.attempt} ${event.atMs} ${text.slice(0, KEY_CHARS)}`
}

function timeOf(event: TaskEvent): number {
  return event.type === 'dropped' ? 0 : event.atMs
}
