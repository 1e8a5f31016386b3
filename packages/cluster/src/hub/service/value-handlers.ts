import { codeOf, UsageError } from '@conclave/core'
import { checkJobId } from '../../jobs/job-submission.ts'
import { StoreUnavailableError } from '../../queues/model/errors.ts'
import { Limiter } from '../../store/limiter.ts'
import { inputOwnerOf, ownerNameOf } from '../../values/queued-owner.ts'
import { ValueClient, type ValueSource } from '../../values/value-client.ts'
import type { ValueReference } from '../../values/value-reference.ts'
import { forbidden, hasScope } from '../protocol/scopes.ts'
import { sendAll, type HandlersOf } from './requests.ts'
import type { Spool } from './spool.ts'

/** The store takes and gives only whole values, so each of these is in the memory. */
const MAX_LOADED_VALUES = 2
/** No string is longer. */
export const MAX_HUB_VALUE_BYTES = 2 ** 29
const PART_BYTES = 256 * 1024

/** Throws `UsageError` for a value that is too large for this hub. */
export type SizeCheck = (bytes: number) => void

/** Moves large values between applications and the store. */
export function valueHandlers(
  source: ValueSource,
  spool: Spool,
  checkBytes: SizeCheck,
): HandlersOf<'value.'> {
  const client = new ValueClient(source)
  const [writing, reading] = [new Limiter(MAX_LOADED_VALUES), new Limiter(MAX_LOADED_VALUES)]
  return {
    async 'value.put'(call, owner) {
      const { grant, signal } = call
      checkJobId(ownerNameOf(owner))
      if (!hasScope(grant, 'work') && !owner.startsWith(inputOwnerOf('')))
        throw forbidden(grant, 'may only store inputs')
      await using file = spool.newFile()
      await file.write(bounded(call.input(), checkBytes)).catch((error: unknown) => {
        throw isDiskFull(error) ? new StoreUnavailableError("the hub's disk is full") : error
      })
      const onDisk = async (): Promise<ValueReference> => {
        const reference = await client.copy(owner, file.read, { copies: 2 })
        if (reference === undefined)
          throw new StoreUnavailableError(`the hub's disk may be full, and ${client.whyNoCopy()}`)
        return reference
      }
      return await writing.run(signal, () => client.keep(owner, file.read, onDisk, signal))
    },
    async 'value.get'(call, owner, { hash, bytes, places }) {
      const { signal } = call
      checkJobId(ownerNameOf(owner))
      if (!/^[\da-f]{64}$/.test(hash)) throw new UsageError('a reference to a value needs its SHA-256')
      // The hub connects to no address that an application names. It asks all nodes anyway.
      const nodes = places.length === 0 ? [] : await client.nodes()
      const reference = { hash, bytes, places: nodes.map(({ place }) => place) }
      const onStoreDown = (reason: string): never => {
        throw new StoreUnavailableError(reason)
      }
      await using file = spool.newFile()
      const read = (): AsyncIterable<Uint8Array> => client.read(owner, reference, signal, onStoreDown)
      try {
        await reading.run(signal, () => file.write(read()))
      } catch (error) {
        if (!isDiskFull(error)) throw error
        await file[Symbol.asyncDispose]()
        // Large inputs may be what fills the disk, so their tasks must still run.
        return await reading.run(signal, () => sendAll(call, inParts(read())))
      }
      await sendAll(call, file.read())
    },
  }
}

function isDiskFull(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(codeOf(error) ?? '')
}

async function* inParts(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; at += PART_BYTES) yield chunk.subarray(at, at + PART_BYTES)
}

async function* bounded(
  chunks: AsyncIterable<Uint8Array>,
  checkBytes: SizeCheck,
): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of chunks) {
    checkBytes((bytes += chunk.length))
    yield chunk
  }
}

export function checkValueBytes(bytes: number, ownLimit: number = Infinity): void {
  if (bytes > MAX_HUB_VALUE_BYTES) throw new UsageError('a hub takes values of up to 512 MiB')
  if (bytes > ownLimit)
    throw new UsageError(
      `the memory of these hubs allows values of up to ${Math.floor(ownLimit / 2 ** 20)} MiB`,
    )
}
