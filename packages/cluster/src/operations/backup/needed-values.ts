import { Amendments } from '../../queues/ledger/outcomes/amendments.ts'
import type { Row } from '../../queues/ledger/structures/columns.ts'
import type { Ledger } from '../../queues/ledger/ledger.ts'
import type { Outcome } from '../../queues/ledger/outcomes/outcome.ts'
import { decodeReference, isReference, type ValueReference } from '../../storage/values/value-reference.ts'

/** The clock of the queues can be ahead of that of the servers. */
const EXPIRY_SLACK_MS = 1_000

/** Collects the large values that the records of a backup refer to. */
export class NeededValues {
  /** By the name that a value has in a backup. */
  readonly references = new Map<string, ValueReference>()
  #atMs: number
  #amendments = new Amendments()

  constructor(takenAtMs: number) {
    this.#atMs = takenAtMs
  }

  add(reference: ValueReference, jobId?: string): void {
    this.references.set(`${reference.owner ?? jobId}.${reference.hash}`, reference)
  }

  /** Takes an encoded input, result or event of a queue. */
  addLine(line: string | undefined): void {
    if (line !== undefined && isReference(line)) this.add(decodeReference(line))
  }

  /** A page outlasts some of its outcomes, and their values. */
  addOutcomes(outcomes: Iterable<Outcome>): void {
    for (const outcome of outcomes)
      if (this.#amendments.apply(outcome).expiresAtMs > this.#atMs + EXPIRY_SLACK_MS)
        this.addLine(outcome.value)
  }

  /** Call this before `addOutcomes`. No task with a large value is on a shelf. */
  addLedger({ tasks, outcomes, archive, atMs }: Ledger): void {
    this.#amendments = archive.amendments
    this.#atMs = Math.max(this.#atMs, atMs)
    for (const [row, details] of tasks.details.entries()) {
      if (details?.inputOwner !== undefined) this.addLine(tasks.inputOf(row as Row))
      if (details?.journal === undefined) continue
      for (const { end, lateResult } of details.journal.entries) this.addLine(lateResult ?? end?.value)
      for (const [, value] of details.journal.early) this.addLine(value)
    }
    this.addOutcomes(outcomes.values())
  }
}
