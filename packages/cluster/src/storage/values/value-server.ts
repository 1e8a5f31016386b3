import { messageOf } from '@conclave/core'
import type { ServiceHandler, ServiceSender } from '../../base/link/worker-link.ts'
import type { Failures, Probe } from '../store/store-probe.ts'
import type { StoreLocation } from '../store/store-setting.ts'
import type { ValueFiles, ValueWriter } from './value-files.ts'
import type { ValueReply, ValueRequest } from './value-messages.ts'

/** What a node offers to other processes. */
export interface ServedValues {
  readonly files: ValueFiles
  /** Like `ValueFiles.read`. A string says why the cluster's store does not answer. */
  readonly read: (jobId: string, hash: string, offset: number) => Promise<Buffer | string | undefined>
  /** Rejects if this node cannot use the place. */
  readonly findStore: (place: StoreLocation) => Promise<void>
  readonly probeStore: (place: StoreLocation, probe: Probe) => Promise<Failures>
  /**
   * Puts a written value into the `valueStore`, if any. With such a store, nodes do not replicate or hand over their
   * files.
   */
  readonly keepInStore: (jobId: string, hash: string) => Promise<void>
  readonly onWritten: () => void
  readonly isLeaving: () => boolean
  /** Resolves to the reason if some values have found no other host. */
  readonly handOver: () => Promise<string | undefined>
}

/** Keeps a reply near 400 KB, because a name has about 100 bytes. */
const NAMES_PER_LIST = 4_000

const LEAVING: ValueReply = { type: 'failed', reason: 'it is leaving the cluster' }

/** Lets another process read the large values of this node, and write copies. The process waits for each reply. */
export function serveValues(values: ServedValues, sendAny: ServiceSender): ServiceHandler {
  const { files, read, findStore, keepInStore, isLeaving, handOver } = values
  const send: (reply: ValueReply, lines?: readonly string[]) => void = sendAny
  let writer: ValueWriter | undefined
  let answering = Promise.resolve()

  const write = async (jobId: string, line: string, isStored = false): Promise<ValueReply> => {
    if (isLeaving()) return LEAVING
    writer ??= files.writer(jobId)
    if (line !== '') {
      await writer.append(Buffer.from(line, 'base64'))
      return { type: 'ready' }
    }
    const key = await writer.finish()
    writer = undefined
    values.onWritten()
    if (!isStored) await keepInStore(jobId, key.hash)
    // Refuse if a hand-over has begun during the write, because that hand-over does not know this value.
    return isLeaving() ? LEAVING : { type: 'written', ...key }
  }

  const answer = async (request: ValueRequest, lines: readonly string[]): Promise<void> => {
    switch (request.type) {
      case 'find': {
        const names = new Set(await files.names())
        if (isLeaving()) return send(LEAVING)
        return send(
          { type: 'found' },
          lines.filter(name => names.has(name)),
        )
      }
      case 'list': {
        const names = (await files.names()).filter(name => name > request.after)
        return send({ type: 'found' }, names.sort().slice(0, NAMES_PER_LIST))
      }
      case 'read': {
        const chunk = await read(request.jobId, request.hash, request.offset)
        if (typeof chunk === 'string') return send({ type: 'storeDown', reason: chunk })
        return chunk === undefined
          ? send({ type: 'missing' })
          : send({ type: 'chunk' }, [chunk.toString('base64')])
      }
      case 'write':
        return send(await write(request.jobId, lines[0] ?? '', request.isStored))
      case 'handOver': {
        const reason = await handOver()
        return send(reason === undefined ? { type: 'handedOver' } : { type: 'stranded', reason })
      }
      case 'findStore':
        if (request.probe !== undefined)
          return send({ type: 'probed', failures: await values.probeStore(request.place, request.probe) })
        return findStore(request.place).then(
          () => send({ type: 'ready' }),
          (error: unknown) => send({ type: 'noStore', reason: messageOf(error) }),
        )
      default:
        return send({ type: 'failed', reason: 'it does not know this request' })
    }
  }

  return {
    onMessage: (message, lines) => {
      answering = answer(message as ValueRequest, lines).catch((error: unknown) => {
        send({ type: 'failed', reason: messageOf(error) })
      })
    },
    // Abandon the file only after the write in flight, which may still create it. If that fails, the sweep
    // removes the file with its job.
    onClose: () => void answering.then(() => writer?.abandon()).catch(() => {}),
  }
}
