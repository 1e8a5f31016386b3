import type { Ticket } from '../../base/tasks/task-id.ts'
import type { Capacity } from '../model/limits.ts'
import { QUEUE_FORMAT } from '../model/stored-lines.ts'
import type { StoredAmendments } from './outcomes/amendments.ts'
import type { StoredCatalogue } from './catalogue/catalogue.ts'
import { NONE, type Row } from './structures/columns.ts'
import { needsScrub, pagesToMerge, type Scrub } from './structures/compaction.ts'
import type { LastFrame, Ledger } from './ledger.ts'
import type { KeptAttempt } from './records.ts'
import { dropOldOutcomes, packOutcomes } from './outcome-pages.ts'
import type { Volume } from './outcomes/outcome-volumes.ts'
import type { OutcomePage } from './outcomes/outcome.ts'
import { packTasks } from './task-page.ts'

/** A fold copies the remaining inputs of a loan at this age. Most returned tasks have ended by then. */
export const LOAN_MS = 5_000

/** Describes the ledger at the start of a log generation. Writing the manifest commits a fold. */
export interface Manifest {
  /** 0.10.0 names this version in its commits. The reader goes by the version in the header. */
  readonly format?: number | undefined
  /** Whether the ledger has shelves, loans or volumes. 0.10.0 and earlier releases have stored that as `isFormatPassing`. */
  readonly usesStore?: true | undefined
  readonly isFormatPassing?: true | undefined
  readonly generation: number
  readonly atMs: number
  readonly nextTicket: Ticket
  readonly nextPage: number
  readonly taskCount: number
  readonly catalogue: StoredCatalogue
  readonly producers: readonly [producer: number, last: LastFrame][]
  readonly keptKeys?: readonly string[]
  /** The attempts of `keptKeys`, in the same order. Absent in data up to 0.9.0. */
  readonly keptAttempts?: readonly (KeptAttempt | null)[] | undefined
  /** The shares of concurrency limits that cancelled attempts keep. They are not among `keptKeys`. */
  readonly keptShares?: readonly (readonly [name: string, attempt: KeptAttempt | undefined])[] | undefined
  readonly pages: readonly [number: number, goneRows: string][]
  readonly outcomePages: readonly OutcomePage[]
  readonly volumes?: readonly Volume[] | undefined
  readonly amendments?: StoredAmendments | undefined
  readonly scrub?: Scrub | undefined
}

/** The data that `LedgerWriter` must write before it can delete the log before `generation`. */
export interface Fold {
  readonly generation: number
  /** The manifest as JSON. */
  readonly manifest: string
  readonly pages: readonly {
    readonly number: number
    readonly data: Buffer
    /** Only for a page of outcomes. Sorted. */
    readonly outcomeIds?: Float64Array
  }[]
  /** The pages that the manifest no longer lists. */
  readonly obsolete: readonly number[]
  /** The objects of outcomes that the manifest no longer names. */
  readonly freedObjects: readonly string[]
  /** The objects whose inputs no row needs any more. */
  readonly closedLoans: readonly string[]
}

/** Packs the changed tasks and the recent outcomes into new pages, which the ledger uses at once. */
export function foldLedger(ledger: Ledger, generation: number, capacity: Capacity): Fold {
  const closedLoans = closeLoans(ledger)
  const rows = ledger.tasks.takeLoose()
  if ((ledger.scrub.dueAtMs ?? Infinity) <= ledger.atMs) ledger.scrub = { belowPage: ledger.nextPage }
  const { scrub } = ledger
  for (const page of pagesToMerge(ledger.pages, capacity, scrub))
    for (const row of page.rows as Iterable<Row>) if (row !== NONE) rows.push(row)
  // Tasks end roughly in this order, so pages become empty as a whole.
  rows.sort((a, b) => ledger.tasks.placeOf(a) - ledger.tasks.placeOf(b))
  const pages = [...packTasks(ledger, rows), ...packOutcomes(ledger)]
  const obsolete = [...dropEmptyPages(ledger), ...dropOldOutcomes(ledger, capacity)]
  if (!ledger.pages.some(page => needsScrub(page, scrub))) scrub.belowPage = undefined
  const { volumes, freedObjects, amendments } = ledger.archive
  ledger.usesStore = ledger.shelves.size + ledger.tasks.loans.size + volumes.length > 0
  ledger.catalogue.forgetHolds(ledger.atMs)
  ledger.catalogue.forgetStarts(ledger.atMs)
  const manifest: Manifest = {
    format: QUEUE_FORMAT,
    usesStore: ledger.usesStore || undefined,
    generation,
    atMs: ledger.atMs,
    nextTicket: ledger.nextTicket,
    nextPage: ledger.nextPage,
    taskCount: ledger.tasks.count,
    catalogue: ledger.catalogue.store(),
    producers: [...ledger.producers],
    ...storeKept(ledger),
    pages: ledger.pages.map(page => [page.number, page.goneRows()]),
    outcomePages: ledger.outcomePages,
    volumes: volumes.length === 0 ? undefined : volumes,
    amendments: amendments.isEmpty ? undefined : amendments.store(),
    scrub: (scrub.dueAtMs ?? scrub.belowPage) === undefined ? undefined : scrub,
  }
  return {
    generation,
    manifest: JSON.stringify(manifest),
    pages,
    obsolete,
    freedObjects: freedObjects.splice(0),
    closedLoans,
  }
}

/** Begins to restore an empty ledger. `restorePage` must follow for each page of the manifest. */
export function restoreManifest(ledger: Ledger, manifest: Manifest): void {
  ledger.usesStore = (manifest.usesStore ?? manifest.isFormatPassing) === true
  ledger.atMs = manifest.atMs
  ledger.nextTicket = manifest.nextTicket
  ledger.nextPage = manifest.nextPage
  ledger.outcomePages = [...manifest.outcomePages]
  ledger.archive.volumes = manifest.volumes ?? []
  if (manifest.amendments !== undefined) ledger.archive.amendments.restore(manifest.amendments)
  ledger.scrub = { ...manifest.scrub }
  ledger.catalogue.restore(manifest.catalogue)
  ledger.tasks.reserve(manifest.taskCount)
  manifest.keptKeys?.forEach((key, at) => ledger.keptKeys.set(key, manifest.keptAttempts?.[at] ?? undefined))
  for (const [name, attempt] of manifest.keptShares ?? []) ledger.keptKeys.set(name, attempt)
  for (const [producer, last] of manifest.producers) ledger.producers.set(producer, last)
}

/** A few tasks must not keep the inputs of a whole shelf in memory. */
function closeLoans({ tasks, atMs }: Ledger): string[] {
  for (const loan of tasks.loans.values())
    if (!loan.isUnread && (loan.atMs + LOAN_MS <= atMs || 4 * loan.rows < loan.mostRows))
      for (const row of tasks.loans.rowsOf(loan)) tasks.keepInput(row, tasks.inputOf(row))
  return tasks.loans.closeEmpty()
}

function dropEmptyPages(ledger: Ledger): number[] {
  const empty = ledger.pages.filter(({ liveRows }) => liveRows === 0)
  ledger.pages = ledger.pages.filter(({ liveRows }) => liveRows > 0)
  return empty.map(({ number }) => number)
}

function storeKept({ keptKeys }: Ledger): Pick<Manifest, 'keptKeys' | 'keptAttempts' | 'keptShares'> {
  const keys = [...keptKeys].filter(([, attempt]) => attempt?.share === undefined)
  const shares = [...keptKeys].filter(([, attempt]) => attempt?.share !== undefined)
  return {
    keptKeys: keys.map(([name]) => name),
    keptAttempts: keys.length === 0 ? undefined : keys.map(([, attempt]) => attempt ?? null),
    keptShares: shares.length === 0 ? undefined : shares,
  }
}
