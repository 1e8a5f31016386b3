import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { THIS_BUILD } from '../cluster/builds.ts'
import { librariesOf } from '../queues/harness/install.ts'
import * as http from './http-protocol.ts'

export const PEERS = 'service-peers'

export interface Message {
  readonly text: string
}

export type Call = (message: Message) => Promise<Message>

/** A way to call another process, which echoes each message. Both sides encode and decode it in every call. */
export interface Protocol {
  /** Resolves with the address for `connect`. */
  serve(require: NodeJS.Require): Promise<string>
  connect(require: NodeJS.Require, address: string, client: string): Call | Promise<Call>
}

export type ProtocolName = 'http' | 'grpc' | 'moleculer'

export async function loadProtocol(name: string): Promise<[Protocol, NodeJS.Require]> {
  const file = pathToFileURL(join(THIS_BUILD, `bench/service/peers/${name}.mjs`))
  return [name === 'http' ? http : ((await import(file.href)) as Protocol), librariesOf(PEERS)]
}
