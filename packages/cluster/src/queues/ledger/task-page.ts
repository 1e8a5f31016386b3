import type { TaskId, Ticket } from '../../tasks/task-id.ts'
import { BATCH_BYTES } from '../model/limits.ts'
import { encodeBody, splitHeader } from '../model/stored-lines.ts'
import type { Row } from './columns.ts'
import type { Ledger } from './ledger.ts'
import { ownCopyOf, PackedInputs, packInputs, type BlockShape } from './packed-inputs.ts'
import { isGoneIn, Page } from './page.ts'
import type { Details } from './task-table.ts'

const MAX_PAGE_ROWS = 4_096
/** Compressing more in one fold could block the leader until its session ends. Events for many large flows cause such a fold. */
const MAX_COMPRESSED_BYTES = 48 * 1024 * 1024
/** Without a backlog, a fold packs only the tasks in flight, which end a moment later. */
const MIN_COMPRESSED_BYTES = 512 * 1024
/** Beside shelves, tasks only pass through the pages, unless they pile up because the store is down. */
const MAX_PASSING_BYTES = 48 * 1024 * 1024
/** An upper limit for the numbers of a row. */
const ROW_BYTES = 64

/**
 * The header of a page has one list for each column, because those parse several times faster than rows. The body has the
 * blocks of inputs. Ids, tickets and times of adds are differences to the row before, which keeps them short.
 */
export interface Columns {
  readonly ids: readonly number[]
  readonly tickets: readonly number[]
  readonly addedAtMs: readonly number[]
  readonly kinds: readonly number[]
  readonly inputBytes: readonly number[]
  /** These three are absent if no row has a value. */
  readonly dueAtMs?: readonly number[] | undefined
  readonly orderKeys?: readonly (string | null)[] | undefined
  readonly details?: readonly (Details | null)[] | undefined
  readonly blocks: readonly BlockShape[]
}

/** Moves the tasks into new pages of the ledger, and yields the data of their znodes. */
export function* packTasks(
  ledger: Ledger,
  rows: readonly Row[],
): Generator<{ number: number; data: Buffer }> {
  const { tasks, shelves } = ledger
  const isBrief =
    tasks.bytes - shelves.rowBytes < (shelves.size > 0 ? MAX_PASSING_BYTES : MIN_COMPRESSED_BYTES)
  let packedBytes = 0
  for (let start = 0; start < rows.length;) {
    const [inputs, inputBytes]: [string[], number[]] = [[], []]
    let bytes = 0
    for (const row of rows.slice(start, start + MAX_PAGE_ROWS)) {
      const [input, key, details] = [tasks.inputOf(row), tasks.orderKeys[row], tasks.details[row]]
      const own = Buffer.byteLength(input)
      bytes += ROW_BYTES + own + jsonBytes(key?.text) + jsonBytes(details)
      if (inputs.length > 0 && bytes > BATCH_BYTES) break
      inputs.push(input)
      inputBytes.push(own)
      packedBytes += own
    }
    const packed = rows.slice(start, (start += inputs.length))
    const steps = (column: Float64Array): number[] =>
      packed.map((row, at) => column[row]! - (at === 0 ? 0 : column[packed[at - 1]!]!))
    const ifAny = <T>(column: T[]): T[] | undefined => (column.some(Boolean) ? column : undefined)
    const level = packedBytes > MAX_COMPRESSED_BYTES || isBrief ? 0 : 1
    const { shapes, body } = packInputs(inputs, inputBytes, level)
    const columns: Columns = {
      ids: steps(tasks.ids),
      tickets: steps(tasks.tickets),
      addedAtMs: steps(tasks.addedAtMs),
      kinds: packed.map(row => tasks.kinds[row]!.number),
      inputBytes,
      dueAtMs: ifAny(packed.map(row => tasks.dueAtMs[row]!)),
      orderKeys: ifAny(packed.map(row => tasks.orderKeys[row]?.text ?? null)),
      details: ifAny(packed.map(row => tasks.details[row] ?? null)),
      blocks: shapes,
    }
    const data = encodeBody(columns, body)
    const page = new Page(
      ledger.nextPage++,
      packed.length,
      new PackedInputs(inputBytes, shapes, body),
      data.length,
    )
    for (const [at, row] of packed.entries()) tasks.moveTo(row, page, at)
    ledger.pages.push(page)
    yield { number: page.number, data }
  }
}

/** Adds the rows of a page that are not gone to the ledger. Throws `CorruptQueueError`. */
export function restorePage(
  ledger: Ledger,
  [number, goneRows]: readonly [number, string],
  data: Buffer | null,
  path: string,
): void {
  const { header, body } = splitHeader<Columns>(data, path)
  const { ids, tickets, kinds, dueAtMs, orderKeys, details } = header
  const page = new Page(
    number,
    ids.length,
    new PackedInputs(header.inputBytes, header.blocks, ownCopyOf(body)),
    data!.length,
  )
  const isGone = isGoneIn(goneRows)
  let [id, ticket, addedAtMs] = [0, 0, 0]
  for (let at = 0; at < ids.length; at++) {
    id += ids[at]!
    ticket += tickets[at]!
    addedAtMs += header.addedAtMs[at]!
    if (isGone(at)) continue
    const kind = ledger.catalogue.kinds.get(kinds[at]!)!
    const rare = details?.[at] ?? undefined
    const task = {
      id: id as TaskId,
      ticket: ticket as Ticket,
      kind,
      addedAtMs,
      dueAtMs: dueAtMs?.[at] ?? 0,
      orderKey: orderKeys?.[at] ?? undefined,
      details: rare,
    }
    const row = ledger.tasks.addFromPage(task, page, at)
    if (rare === undefined) continue
    ledger.indexKeys(row)
    ledger.family.index(row)
    if (rare.shelf !== undefined) ledger.shelves.add(row)
  }
  ledger.pages.push(page)
}

function jsonBytes(value: unknown): number {
  return value === undefined ? 0 : Buffer.byteLength(JSON.stringify(value))
}
