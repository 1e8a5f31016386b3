import type { TaskView } from '../../model/messages.ts'
import type { Note } from '../../model/notes.ts'

/** Converts the times of a view from the clock of the queues to the servers' clock, which users see. */
export function inServerTime(view: TaskView, leadMs: number): TaskView {
  if (leadMs === 0) return view
  const convert = (atMs: number | undefined): number | undefined =>
    atMs === undefined ? atMs : atMs - leadMs
  return {
    ...view,
    addedAtMs: view.addedAtMs - leadMs,
    startedAtMs: convert(view.startedAtMs),
    dueAtMs: convert(view.dueAtMs),
    expiresAtMs: convert(view.expiresAtMs),
    endedAtMs: convert(view.endedAtMs),
    history: view.history?.map(note => {
      if (note.type === 'omitted') return note
      if (note.type === 'action') return { ...note, atMs: note.atMs - leadMs }
      return { ...note, startedAtMs: convert(note.startedAtMs), endedAtMs: convert(note.endedAtMs) } as Note
    }),
    journal: view.journal?.map(entry => ({
      ...entry,
      startedAtMs: entry.startedAtMs - leadMs,
      dueAtMs: convert(entry.dueAtMs),
      end: entry.end && { ...entry.end, atMs: entry.end.atMs - leadMs },
    })),
  }
}
