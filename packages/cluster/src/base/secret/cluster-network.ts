import { KeyRing, messageOf, type Logger, type Network, type Platform } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import { checkRuntime } from '../link/runtime.ts'
import type { ClusterZnodes } from '../znodes/layout.ts'
import { clusterKeys, decodeKeys } from './secret.ts'

export interface ClusterNetworkOptions extends ClusterZnodes {
  readonly platform: Platform
  readonly logger: Logger
}

/** What a process needs to reach the servers and the nodes. */
export interface LinkSource extends ClusterNetworkOptions {
  readonly network: ClusterNetwork
}

/** The network between the processes of a cluster. Its keys follow the secret of the cluster. */
export class ClusterNetwork {
  readonly #options: ClusterNetworkOptions
  #opening: Promise<Network> | undefined
  #secret: NodeCache | undefined

  constructor(options: ClusterNetworkOptions) {
    this.#options = options
  }

  /** Reads the secret at the first call. The network connects only processes that know it. Throws `UsageError`. */
  open(): Promise<Network> {
    this.#opening ??= this.#open().catch((error: unknown) => {
      this.#opening = undefined
      throw error
    })
    return this.#opening
  }

  /** Stops following the secret. Connections stay open. */
  async close(): Promise<void> {
    await this.#secret?.close()
  }

  async #open(): Promise<Network> {
    const { zk, layout, platform, logger } = this.#options
    checkRuntime()
    const keys = new KeyRing(await clusterKeys(zk, layout))
    const secret = new NodeCache(zk, layout.secret)
    this.#secret = secret
    const update = (): void => {
      try {
        keys.replace(decodeKeys(layout.secret, secret.current?.data ?? new Uint8Array()))
      } catch (error) {
        logger.log('error', 'the links between nodes keep their keys', { reason: messageOf(error) })
      }
    }
    secret.on('added', update)
    secret.on('changed', update)
    await secret.start()
    return platform.keyedNetwork(keys)
  }
}
