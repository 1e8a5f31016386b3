import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { CorruptQueueError } from '../model/errors.ts'
import { splitHeader } from '../model/stored-lines.ts'
import type { Ledger } from './ledger.ts'
import { BlockCache, PackedInputs } from './structures/packed-inputs.ts'
import { isGoneIn } from './structures/page.ts'
import type { Columns } from './task-page.ts'

/**
 * Checks the form of a page of release 0.3.0, which has no checksum. Otherwise a damaged input would throw
 * only when its task starts, and end each term in turn. Throws `CorruptQueueError`, and the errors of JSON
 * and zlib.
 */
export function checkPage(ledger: Ledger, goneRows: string, data: Buffer, path: string): void {
  const { header, body } = splitHeader<Columns>(data, path)
  const { ids, tickets, addedAtMs, kinds, inputBytes, blocks } = header
  const columns = [ids, tickets, addedAtMs, kinds, inputBytes]
  if (!columns.every(column => column.length === ids.length && column.every(Number.isFinite)))
    throw new CorruptQueueError(path)
  const [inputs, cache, isGone] = [
    new PackedInputs(inputBytes, blocks, body),
    new BlockCache(),
    isGoneIn(goneRows),
  ]
  for (const [at, kind] of kinds.entries()) {
    if (isGone(at)) continue
    const input = inputs.at(at, cache)
    if (!ledger.catalogue.kinds.has(kind) || Buffer.byteLength(input) !== inputBytes[at])
      throw new CorruptQueueError(path)
    // A remembered key has no input.
    if (input !== '') decodeValue(input)
  }
}
