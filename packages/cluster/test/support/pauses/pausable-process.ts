import { deferred, onNextTurn, type Connection, type Disk, type Network, type Platform } from '@conclave/core'
import { FrameDecoder, OpCode } from '@conclave/protocol'
import type { SimulatedProcess } from '@conclave/testing'
import type { OpenS3 } from '../../../src/storage/store/object-store.ts'

const OPERATIONS = new Map<number, string>(Object.entries(OpCode).map(([name, code]) => [code, name]))

/** Gets each request, such as `multi /conclave/test/jobs/a`. It may freeze the process before or after it calls `send`. */
export type OnRequest = <T>(request: string, send: () => T) => T

/** A process that shows its requests to the servers, the store and its disk. While it is frozen, nothing enters or leaves it. */
export class PausableProcess {
  readonly platform: Platform
  readonly openS3: OpenS3
  readonly #process: SimulatedProcess
  readonly #onRequest: OnRequest
  #thawed: ReturnType<typeof deferred<void>> | undefined

  constructor(process: SimulatedProcess, outside: { disk: Disk; openS3: OpenS3 }, onRequest: OnRequest) {
    const { network } = process.platform
    this.#process = process
    this.#onRequest = onRequest
    this.platform = {
      ...process.platform,
      network: { ...network, connect: endpoint => showRequests(network.connect(endpoint), onRequest) },
      keyedNetwork: (): Network => ({
        ...network,
        connect: endpoint => this.#toNode(network.connect(endpoint)),
      }),
      disk: this.#watched(outside.disk, 'disk', ['remove', 'rename']),
    }
    this.openS3 = (...parameters) => {
      const store = outside.openS3(...parameters)
      const listAll = async (folder, signal) => {
        const names: string[] = []
        for await (const name of store.list(folder, signal)) names.push(name)
        return names
      }
      const watched = this.#watched({ ...store, listAll }, 'store', ['put', 'get', 'delete', 'listAll'])
      return {
        ...watched,
        async *list(folder, signal) {
          yield* await watched.listAll(folder, signal)
        },
      }
    }
  }

  freeze(): void {
    this.#process.freeze()
    this.#process.hold('out')
    this.#thawed ??= deferred()
  }

  /** The interrupted code goes on before any timer. */
  async thaw(): Promise<void> {
    this.#thawed?.resolve()
    this.#thawed = undefined
    await new Promise<void>(onNextTurn)
    this.#process.heal()
    this.#process.thaw()
  }

  async running(): Promise<void> {
    await this.#thawed?.promise
  }

  #watched<T extends object>(target: T, place: string, methods: readonly string[]): T {
    const call = async (method: string, parameters: unknown[]) => {
      await this.running()
      const send = () => target[method](...parameters)
      const request = `${place}.${method} ${String(parameters[0])}`
      try {
        return await this.#onRequest(request, () => this.#thawed?.promise.then(send) ?? send())
      } finally {
        await this.running()
      }
    }
    return new Proxy(target, {
      get: (_, name: string) =>
        methods.includes(name)
          ? (...parameters) => call(name, parameters)
          : (target[name]?.bind?.(target) ?? target[name]),
    })
  }

  /** A leader makes the writes of these messages for their senders. */
  #toNode(connection: Connection): Connection {
    const write = connection.write.bind(connection)
    connection.write = bytes => {
      const type = /"type":"(frame|change|unusedOwners)"/.exec(
        Buffer.from(bytes.subarray(0, 200)).toString(),
      )?.[1]
      return type === undefined ? write(bytes) : this.#onRequest(`leader.${type}`, () => write(bytes))
    }
    return connection
  }
}

/** Passes each request of this connection to a server through `onRequest`. */
export function showRequests(connection: Connection, onRequest: OnRequest): Connection {
  const write = connection.write.bind(connection)
  const decoder = new FrameDecoder()
  let frames = 0
  connection.write = bytes => {
    decoder.push(Buffer.from(bytes), (buffer, start, end) => {
      const send = () => write(Buffer.from(buffer.subarray(start - 4, end)))
      const operation = OPERATIONS.get(buffer.readInt32BE(start + 4))
      // The first frame is the handshake.
      if (frames++ === 0 || operation === 'ping') return void send()
      const paths = buffer.toString('latin1', start, Math.min(end, start + 700)).match(/\/conclave[!-~]*/g)
      onRequest(`${operation} ${paths?.slice(0, 4).join(' ')}`, send)
    })
    return true
  }
  return connection
}
