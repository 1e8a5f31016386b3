import { Worker, MessagePort } from 'node:worker_threads'
import type { HostProvider } from '@conclave/client'
import { shippedFile, silentLogger, UsageError, type TlsOptions } from '@conclave/core'
import type { ResolvedConnection } from '../../connect/options.ts'
import { HandlerNode, type StartNode } from './handler-node.ts'
import { channelFor } from './local-port.ts'
import type { ApplicationCalls, NodeCalls, NodeSettings, NodeThreadData } from './node-calls.ts'
import { PortCalls, receiveError } from './port-calls.ts'

export interface NodeHandleOptions {
  readonly connection: ResolvedConnection
  readonly settings: NodeSettings
  /** For a hub, and for a `platform` that no other thread can use. The node then shares the application's thread. */
  readonly startNode: StartNode
  readonly onLeaderless: (reason: string | undefined) => void
  readonly onFailure: (error: Error) => void
}

/** The application's side of the node that serves its workers. */
export class NodeHandle {
  readonly calls: PortCalls<NodeCalls>
  readonly #options: NodeHandleOptions
  readonly #thread: Worker | undefined
  readonly #closing = new AbortController()

  /** Throws `UsageError`. */
  constructor(options: NodeHandleOptions) {
    this.#options = options
    const { connection, startNode } = options
    const { port1, port2: port } = channelFor(connection)
    if (connection.session.platform === undefined && port instanceof MessagePort)
      this.#thread = this.#startThread(port)
    else {
      const own = { ...connection, signal: undefined, session: { ...connection.session, signal: undefined } }
      new HandlerNode({ port, startNode, connection: () => Promise.resolve(own) })
    }
    this.calls = new PortCalls(port1, this.#served())
  }

  async close(): Promise<void> {
    // A node that has failed is closed already.
    await this.calls.call('close', []).catch(() => {})
    this.#closing.abort()
    this.calls.close()
    await this.#thread?.terminate()
  }

  #startThread(port: MessagePort): Worker {
    const { connect, layout, session, cron, logger, valueStore, openS3, storeUrl, storeFolder } =
      this.#options.connection
    const { sessionTimeoutMs, auth, sasl, tls } = session
    const canLead = this.#options.settings.lead !== false
    if (canLead && cron !== undefined && cron.module === undefined)
      throw new UsageError(
        'a worker that can lead cannot use your own cron function; leave out cron, or pass lead: false',
      )
    const workerData: NodeThreadData = {
      port,
      connect: typeof connect === 'string' ? connect : undefined,
      cluster: layout.cluster,
      session: { sessionTimeoutMs, auth, sasl },
      tls: typeof tls === 'function' ? tls() : tls,
      isTlsRenewed: typeof tls === 'function',
      cronModule: canLead ? cron?.module?.().href : undefined,
      s3Module: openS3?.module?.().href,
      store: storeUrl,
      storeFolder,
      hasLogger: logger !== silentLogger,
      hasValueStore: valueStore !== undefined,
    }
    const program = shippedFile(
      'the thread of workers',
      () => new URL('../../../dist/bundle-node-thread.js', import.meta.url),
    )
    // The application's loaders, preloaded modules and debugger are not meant for this thread.
    const { NODE_OPTIONS: _, ...env } = process.env
    let failure = new Error('the thread of the workers has ended')
    return new Worker(program, { workerData, transferList: [port], execArgv: [], env })
      .on('error', error => (failure = error))
      .on('exit', () => {
        if (this.#closing.signal.aborted) return
        this.calls.close(failure)
        this.#options.onFailure(failure)
      })
  }

  #served(): ApplicationCalls {
    const { connection, onLeaderless, onFailure } = this.#options
    const { connect, session, logger, valueStore } = connection
    return {
      ping: () => {},
      log: (level, message, fields) => logger.log(level, message, fields),
      resolveServers: () => (connect as HostProvider).resolve(this.#closing.signal),
      renewTls: () => (session.tls as () => TlsOptions)(),
      putValue: (key, bytes) => valueStore!.put(key, bytes),
      getValue: key => valueStore!.get(key),
      deleteValue: key => valueStore!.delete(key),
      onLeaderless,
      onFailure: error => onFailure(receiveError(error)),
    }
  }
}
