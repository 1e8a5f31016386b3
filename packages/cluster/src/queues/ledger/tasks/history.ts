import { clip } from '../../../base/tasks/attempt-log.ts'
import type { TaskError } from '../../../base/tasks/task-error.ts'
import { canFail, type Note } from '../../model/notes.ts'

/** With the input, an error and a journal, a history must fit into one znode. */
export const MAX_HISTORY_BYTES = 64 * 1024
/** Attempts, actions and failed steps have separate limits, so that no type evicts another. */
export const MAX_NOTES_PER_TYPE = 20
const FIRST_NOTES = 5
const BRIEF_TEXT_BYTES = 200

/** The notes about a task, the oldest first, as plain data. A task that succeeds at once has none. */
export interface History {
  readonly notes: Note[]
  bytes: number
}

/** Appends a note. An overfull history drops from its middle: first logs, then stacks, then whole notes. */
export function addNote(history: History, note: Note): void {
  const { notes } = history
  if (note.type === 'omitted') omit(notes, notes.length, note.count)
  else notes.push(note)
  const peers = notes.filter(({ type }) => type === note.type)
  if (peers.length > MAX_NOTES_PER_TYPE) evict(notes, leastTelling(peers))
  do history.bytes = Buffer.byteLength(JSON.stringify(notes))
  while (history.bytes > MAX_HISTORY_BYTES && shrink(notes))
}

function leastTelling(peers: readonly Note[]): Note {
  const middle = peers.slice(1, -1)
  const routine = middle.find(isRoutine)
  const runsOf = (note: Note): Note[] =>
    note.type === 'step' ? peers.filter(each => each.type === 'step' && each.name === note.name) : []
  const longest = peers.map(runsOf).reduce((a, b) => (b.length > a.length ? b : a))
  if (longest.length > 2) return longest[Math.min(FIRST_NOTES, longest.length >> 1)]!
  return routine ?? peers[FIRST_NOTES]!
}

/** A task can have any number of these notes, although nothing goes wrong. */
function isRoutine(note: Note): boolean {
  if (note.type === 'action') return note.action === 'restart'
  return note.type === 'attempt' && (note.state === 'parked' || note.state === 'postponed')
}

/** Returns `false` if only the first and the last attempt are left. */
function shrink(notes: Note[]): boolean {
  const attempts = notes.filter(note => note.type === 'attempt')
  const middle = notes.filter(
    note => note !== attempts[0] && note !== attempts.at(-1) && note.type !== 'omitted',
  )
  for (const note of middle) {
    if (note.type !== 'attempt' || note.log === undefined) continue
    const { lines, dropped = 0, progress } = note.log
    if (lines.length === 0 && progress === undefined) continue
    note.log = { lines: [], dropped: dropped + lines.length }
    return true
  }
  const detailed = middle.filter(canFail).find(({ error }) => error && Object.keys(error).length > 2)
  if (detailed !== undefined) detailed.error = briefly(detailed.error!)
  else if (middle.length > 0) evict(notes, middle[middle.length >> 1]!)
  return middle.length > 0
}

function briefly({ name, message }: TaskError): TaskError {
  return { name: clip(name, BRIEF_TEXT_BYTES), message: clip(message, BRIEF_TEXT_BYTES) }
}

function evict(notes: Note[], note: Note): void {
  const at = notes.indexOf(note)
  notes.splice(at, 1)
  if (canFail(note) && note.error) {
    const heir = notes
      .slice(at)
      .filter(canFail)
      .find(({ type, error }) => type === note.type && error !== undefined)
    if (heir?.error === null) heir.error = note.error
  }
  if (note.type !== 'step') omit(notes, at, 1)
}

/** A history has one note for all its gaps, at the place of the first gap. */
function omit(notes: Note[], at: number, count: number): void {
  const known = notes.find(note => note.type === 'omitted')
  if (known === undefined) notes.splice(at, 0, { type: 'omitted', count })
  else notes[notes.indexOf(known)] = { type: 'omitted', count: known.count + count }
}
