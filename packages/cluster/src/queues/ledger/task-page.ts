import { BATCH_BYTES, jsonBytes } from '../model/limits.ts'
import { encodeBody, splitHeader } from '../model/stored-lines.ts'
import type { KindEntry } from './catalogue/catalogue.ts'
import type { Row } from './structures/columns.ts'
import type { Ledger } from './ledger.ts'
import { ownCopyOf, PackedInputs, packInputs, type BlockShape } from './structures/packed-inputs.ts'
import { isGoneIn, Page } from './structures/page.ts'
import { columnsOf, visitTasks, type TaskColumns } from './tasks/task-columns.ts'
import type { TaskTable } from './tasks/task-table.ts'

const MAX_PAGE_ROWS = 4_096
/** Events for many large flows make a huge fold. Compressing it all could outlast the leader's session. */
const MAX_COMPRESSED_BYTES = 48 * 1024 * 1024
/** Without a backlog, a fold packs only the tasks in flight, which end a moment later. */
const MIN_COMPRESSED_BYTES = 512 * 1024
/** With a store, tasks leave the pages soon. So compress them only if they pile up beyond this size. */
const MAX_PASSING_BYTES = 48 * 1024 * 1024
/** An upper limit for the numbers of a row. */
const ROW_BYTES = 80

/** The header of a page. The body has the blocks of inputs. */
export interface Columns extends TaskColumns {
  /** Absent if no input is lent. The blocks have an empty text in the place of a lent input. */
  readonly lent?: LentColumns | undefined
  readonly blocks: readonly BlockShape[]
}

interface LentColumns {
  readonly objects: readonly string[]
  /** For each row: the index of its object or -1, and the position and the size of its input there. */
  readonly lenders: readonly number[]
  readonly positions: readonly number[]
  readonly bytes: readonly number[]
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
      const [input, key, details] = [tasks.ownInputOf(row), tasks.storedOrderKeyOf(row), tasks.details[row]]
      const own = Buffer.byteLength(input)
      bytes += ROW_BYTES + own + jsonBytes(key) + jsonBytes(details)
      if (inputs.length > 0 && bytes > BATCH_BYTES) break
      inputs.push(input)
      inputBytes.push(own)
      packedBytes += own
    }
    const packed = rows.slice(start, (start += inputs.length))
    const level = packedBytes > MAX_COMPRESSED_BYTES || isBrief ? 0 : 1
    const { shapes, body } = packInputs(inputs, inputBytes, level)
    const columns: Columns = {
      ...columnsOf(tasks, packed, inputBytes),
      lent: tasks.loans.size === 0 ? undefined : lentColumnsOf(tasks, packed),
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
  const { ids, lent } = header
  const page = new Page(
    number,
    ids.length,
    new PackedInputs(header.inputBytes, header.blocks, ownCopyOf(body)),
    data!.length,
  )
  const { tasks, catalogue } = ledger
  const kindOf = (kind: number): KindEntry => catalogue.kinds.get(kind)!
  visitTasks(header, { kindOf, isGone: isGoneIn(goneRows) }, (task, at) => {
    const row = tasks.addFromPage(task, page, at, lent?.bytes[at])
    const object = lent?.objects[lent.lenders[at]!]
    if (object !== undefined)
      tasks.loans.add(row, tasks.loans.open(object, ledger.atMs), lent!.positions[at]!)
    if (task.details === undefined) return
    ledger.indexKeys(row)
    ledger.family.index(row)
    if (task.details.shelf !== undefined) ledger.shelves.add(row)
  })
  ledger.pages.push(page)
}

function lentColumnsOf(tasks: TaskTable, rows: readonly Row[]): LentColumns | undefined {
  const loans = rows.map(row => tasks.loans.of(row))
  const used = [...new Set(loans)].filter(loan => loan !== undefined)
  if (used.length === 0) return undefined
  return {
    objects: used.map(({ object }) => object),
    lenders: loans.map(loan => (loan === undefined ? -1 : used.indexOf(loan))),
    positions: rows.map((row, at) => (loans[at] === undefined ? 0 : tasks.loans.positionOf(row))),
    bytes: rows.map((row, at) => (loans[at] === undefined ? 0 : tasks.inputBytesOf(row))),
  }
}
