// The body of the thread in which the node of an application's workers runs.

import { workerData } from 'node:worker_threads'
import type { HostProvider } from '@conclave/client'
import { deferred, nodeClock, type Endpoint, type Logger, type TlsOptions } from '@conclave/core'
import { resolveConnection, type ResolvedConnection } from '../connect/options.ts'
import type { OpenS3 } from '../storage/store/object-store.ts'
import type { CronParser } from '../schedules/schedule-record.ts'
import type { ValueStore } from '../storage/values/value-store.ts'
import { startNode } from './node.ts'
import { HandlerNode } from './handlers/handler-node.ts'
import type { ApplicationCalls, NodeThreadData } from './handlers/node-calls.ts'
import type { PortCalls } from './handlers/port-calls.ts'

/** If the application does not find the servers within this time, it may be blocked. Its last answer is then the best guess. */
const RESOLVE_MS = 500

type Application = PortCalls<ApplicationCalls>

const data = workerData as NodeThreadData

async function connection(application: Application): Promise<ResolvedConnection> {
  const { cronModule, s3Module, tls } = data
  return resolveConnection({
    ...data.session,
    connect: data.connect ?? serversOf(application),
    cluster: data.cluster,
    tls: data.isTlsRenewed ? renewedTls(application, tls!) : tls && withBuffers(tls),
    cron: cronModule === undefined ? undefined : ((await import(cronModule)) as { cron: CronParser }).cron,
    openS3: s3Module === undefined ? undefined : ((await import(s3Module)) as { openS3: OpenS3 }).openS3,
    store: data.store,
    storeFolder: data.storeFolder,
    logger: data.hasLogger ? loggerOf(application) : undefined,
    valueStore: data.hasValueStore ? valueStoreOf(application) : undefined,
  })
}

function serversOf(application: Application): HostProvider {
  let last: readonly Endpoint[] | undefined
  return {
    async resolve() {
      const answer = application.call('resolveServers', []).then(servers => (last = servers))
      if (last === undefined) return answer
      const late = deferred<readonly Endpoint[]>()
      const timer = nodeClock.setTimer(RESOLVE_MS, () => late.resolve(last!))
      return Promise.race([answer, late.promise]).finally(() => timer.cancel())
    },
  }
}

/** A connection cannot wait for the application. So each connection fetches the certificates for the next one. */
function renewedTls(application: Application, first: TlsOptions): () => TlsOptions {
  let last = first
  return () => {
    application.call('renewTls', []).then(
      tls => (last = tls),
      () => {},
    )
    return withBuffers(last)
  }
}

/** A `Buffer` arrives in a thread as a plain `Uint8Array`. */
function withBuffers(tls: TlsOptions): TlsOptions {
  const restore = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(restore) : value instanceof Uint8Array ? Buffer.from(value) : value
  return Object.fromEntries(Object.entries(tls).map(([name, value]) => [name, restore(value)]))
}

function loggerOf(application: Application): Logger {
  return { log: (level, message, fields) => application.tell('log', level, message, fields) }
}

function valueStoreOf(application: Application): ValueStore {
  return {
    put: (key, bytes) => application.call('putValue', [key, bytes]),
    get: key => application.call('getValue', [key]),
    delete: key => application.call('deleteValue', [key]),
  }
}

new HandlerNode({ port: data.port, connection, startNode })
