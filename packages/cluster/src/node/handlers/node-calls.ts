// `queue.work` runs handlers in the application's thread, and everything else in a node with a thread of its own. So a handler
// that blocks costs neither the session nor the leader's office. `HandlerWorkers` is the application's side, and `HandlerNode`
// the node's. They call each other as this file describes. Attempts take another way: each worker has a port to its pool.
// With a hub, the node shares the application's thread, and a `Watchdog` stands by for blocks.

import type { MessagePort } from 'node:worker_threads'
import type { ConnectOptions } from '@conclave/client'
import type { Endpoint, LogFields, LogLevel, TlsOptions } from '@conclave/core'
import type { StartGate } from '../../run/thread/attempt-host.ts'
import type { WorkOptions } from '../../base/tasks/queue-worker.ts'
import type { PoolSpec } from '../worker/pool.ts'
import type { SentError } from './port-calls.ts'

export const NODE_SETTINGS = [
  'lead',
  'host',
  'advertisedHost',
  'port',
  'healthPort',
  'healthHost',
  'valuesFolder',
] as const

/** The options that all workers of a connection share. */
export type NodeSettings = Pick<WorkOptions, (typeof NODE_SETTINGS)[number]>

export interface StartedNode {
  readonly nodeId: string
  /** The folder of this cluster's large values. Absent with a hub. */
  readonly valuesFolder: string | undefined
}

/** What the node serves. */
export interface NodeCalls {
  start(settings: NodeSettings): Promise<StartedNode>
  /** Resolves when a leader knows the pool, or when none has answered for a while. */
  open(spec: PoolSpec, maxBlockedMs: number): Promise<StartGate | undefined>
  change(pool: string, change: { readonly slots?: number; readonly isPaused?: boolean }): void
  /** Resolves when the pool is closed. */
  leave(pool: string, withinMs: number): Promise<void>
  close(): Promise<void>
}

/** What the application serves: its options that are functions, and the news of the node. */
export interface ApplicationCalls {
  ping(): void
  log(level: LogLevel, message: string, fields: LogFields | undefined): void
  resolveServers(): Promise<readonly Endpoint[]>
  renewTls(): TlsOptions
  putValue(key: string, bytes: Uint8Array): Promise<void>
  getValue(key: string): Promise<Uint8Array | undefined>
  deleteValue(key: string): Promise<void>
  /** `undefined`: there is a leader again. */
  onLeaderless(reason: string | undefined): void
  onFailure(error: SentError): void
}

/** The options of the connection, as far as they can be copied to a thread. */
export interface NodeThreadData {
  readonly port: MessagePort
  /** Absent if the application has an object that finds the servers. */
  readonly connect: string | undefined
  readonly cluster: string
  readonly session: Pick<ConnectOptions, 'sessionTimeoutMs' | 'auth' | 'sasl'>
  readonly tls: TlsOptions | undefined
  readonly isTlsRenewed: boolean
  /** The URL of a module that exports `cron`. */
  readonly cronModule: string | undefined
  /** The URL of a module that exports `openS3`. */
  readonly s3Module: string | undefined
  readonly store: string | undefined
  readonly storeFolder: string | undefined
  readonly hasLogger: boolean
  readonly hasValueStore: boolean
}
