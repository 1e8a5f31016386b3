import { codeOf, messageOf, UsageError } from '@conclave/core'
import { checkJobId } from '../../jobs/job-submission.ts'
import { StoreUnavailableError } from '../../queues/model/errors.ts'
import { inputOwnerOf, ownerNameOf } from '../../storage/values/queued-owner.ts'
import { ValueClient, type ValueSource } from '../../storage/values/value-client.ts'
import { inChunks } from '../../storage/values/value-files.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import { forbidden, hasScope } from '../protocol/scopes.ts'
import type { InputParts } from './input-lines.ts'
import { sendAll, type HandlersOf } from './requests.ts'
import { isDiskFull } from './spool.ts'
import { ValueLanes } from './value-lanes.ts'

/** No string is longer. */
export const MAX_HUB_VALUE_BYTES = 2 ** 29

/** Moves large values between applications and the store. */
export function valueHandlers(
  source: ValueSource,
  { spool, checkBytes, writing }: InputParts,
): HandlersOf<'value.'> {
  const client = new ValueClient({ ...source, isRelay: true })
  const reading = new ValueLanes()
  return {
    async 'value.put'(call, owner, announcedBytes = 0) {
      const { grant, signal } = call
      checkJobId(ownerNameOf(owner))
      if (!hasScope(grant, 'work') && !owner.startsWith(inputOwnerOf('')))
        throw forbidden(grant, 'may only store inputs')
      checkBytes(announcedBytes)
      await using file = spool.newFile()
      let bytes = 0
      await file.write(counted(call.input(), sum => checkBytes((bytes = sum)))).catch((error: unknown) => {
        throw isDiskFull(error) ? new StoreUnavailableError("the hub's disk is full") : error
      })
      const onDisk = async (): Promise<ValueReference> => {
        const reference = await client.replicate(owner, file.read, signal)
        if (reference === undefined)
          throw new StoreUnavailableError(`the hub's disk may be full, and ${client.whyNoCopy()}`)
        return reference
      }
      return await writing.run(bytes, signal, () => client.keep(owner, file.readForStore, onDisk, signal))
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
      const read = async function* (): AsyncGenerator<Uint8Array, void> {
        try {
          yield* client.read(owner, reference, signal, onStoreDown)
        } catch (error) {
          throw codeOf(error) === 'STORE_UNUSABLE' ? new StoreUnavailableError(messageOf(error)) : error
        }
      }
      try {
        await reading.run(bytes, signal, () => file.write(read()))
      } catch (error) {
        if (!isDiskFull(error)) throw error
        await file[Symbol.asyncDispose]()
        // Large inputs may be what fills the disk, so their tasks must still run.
        return await reading.run(bytes, signal, () => sendAll(call, inChunks(read())))
      }
      await sendAll(call, file.read())
    },
  }
}

async function* counted(
  chunks: AsyncIterable<Uint8Array>,
  onBytes: (sum: number) => void,
): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of chunks) {
    onBytes((bytes += chunk.length))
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
