import { assert } from '@conclave/core'
import { MAX_SEGMENT_BYTES } from '../base/znodes/segment.ts'
import type { Confirmed } from './backlog.ts'

/**
 * Workers get no tasks while more than this many bytes wait to be written. Workers can produce results faster
 * than the servers store them.
 */
const MAX_UNWRITTEN_BYTES = 8 * MAX_SEGMENT_BYTES

/** What a write has made durable. */
export interface Confirmation {
  readonly results: readonly Confirmed[]
  /** The failed attempts of tasks that will be retried. */
  readonly failures: readonly Confirmed[]
  readonly isOver: boolean
}

/** The part of a backlog that describes what must be durable. Only the backlog's store reads a `Write`. */
export interface BacklogWriter<Write> {
  readonly hasWrite: boolean
  /** The size of the results that wait to be written. */
  readonly unwrittenBytes: number
  /** Returns a write of about `room` bytes at most. With `isFirst`, it makes progress however small the room is. */
  nextWrite(
    room: number,
    isFirst: boolean,
    nowMs: number,
  ): { readonly write: Write; readonly bytes: number } | undefined
  /** The last write is durable. `zxid` is that of the write, if it contained failed attempts. */
  confirm(zxid: bigint | undefined): Confirmation
}

interface Member<Write> {
  readonly backlogId: string
  readonly writer: BacklogWriter<Write>
  unwrittenBytes: number
}

/**
 * Joins the writes of backlogs into transactions. It needs no timer: new writes gather while a transaction is
 * in flight.
 */
export class GroupCommit<Write> {
  readonly #members = new Map<string, Member<Write>>()
  /** In the order in which they got something to write. */
  readonly #unwritten = new Set<Member<Write>>()
  readonly #onChange: (backlogId: string) => void
  #writing: Member<Write>[] | undefined
  #unwrittenBytes = 0

  /** `onChange` gets each backlog that this class has changed. Call `update` for it afterwards. */
  constructor(onChange: (backlogId: string) => void) {
    this.#onChange = onChange
  }

  get isCongested(): boolean {
    return this.#unwrittenBytes > MAX_UNWRITTEN_BYTES
  }

  add(backlogId: string, writer: BacklogWriter<Write>): void {
    this.#members.set(backlogId, { backlogId, writer, unwrittenBytes: 0 })
  }

  remove(backlogId: string): void {
    const member = this.#members.get(backlogId)
    if (member === undefined) return
    this.#unwrittenBytes -= member.unwrittenBytes
    this.#members.delete(backlogId)
    this.#unwritten.delete(member)
  }

  /** Call this when the backlog may have changed. */
  update(backlogId: string): void {
    const member = this.#members.get(backlogId)
    if (member === undefined) return
    const { unwrittenBytes, hasWrite } = member.writer
    this.#unwrittenBytes += unwrittenBytes - member.unwrittenBytes
    member.unwrittenBytes = unwrittenBytes
    if (hasWrite) this.#unwritten.add(member)
    else this.#unwritten.delete(member)
  }

  /** Returns the writes of the next transaction. There are none while a transaction is in flight. */
  begin(nowMs: number): Write[] {
    const writes: Write[] = []
    if (this.#writing !== undefined) return writes
    let room = MAX_SEGMENT_BYTES
    for (const member of this.#unwritten) {
      if (room <= 0) break
      const next = member.writer.nextWrite(room, writes.length === 0, nowMs)
      this.#onChange(member.backlogId)
      if (next === undefined) continue
      // Remove the backlog from the line, so that the other backlogs write first in the next transaction.
      this.#unwritten.delete(member)
      room -= next.bytes
      writes.push(next.write)
      ;(this.#writing ??= []).push(member)
    }
    return writes
  }

  /** The transaction in flight is durable. */
  confirm(zxid: bigint | undefined): [backlogId: string, Confirmation][] {
    assert(this.#writing !== undefined, 'a write was in flight')
    // Skip a backlog that was removed during the write. Compare the objects, because a new backlog may have the same
    // id.
    const members = this.#writing.filter(member => this.#members.get(member.backlogId) === member)
    this.#writing = undefined
    for (const { backlogId } of members) this.#onChange(backlogId)
    return members.map(({ backlogId, writer }) => [backlogId, writer.confirm(zxid)])
  }
}
