import { isDeepStrictEqual } from 'node:util'
import type { ZooKeeper } from '@conclave/client'
import { UsageError, withoutRetired } from '@conclave/core'
import { recipePath } from '@conclave/recipes'
import { ConnectedService } from './connected-service.ts'
import type { Service, ServiceOptions } from './service.ts'
import { defaultTransportOf } from './transport-option.ts'

/** One `Service` for each name, so that all modules of a program share its leadership and its watches. @internal */
export class ServiceTable {
  readonly #zk: ZooKeeper
  readonly #entries = new Map<string, { readonly service: Service; readonly options: ServiceOptions }>()

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /** Throws `UsageError`. */
  get(name: string, given?: ServiceOptions): Service {
    const path = recipePath('service', name)
    if (name.indexOf('/') > 0)
      throw new UsageError(`'${name}' is not a valid service name: only an absolute path may contain a slash`)
    const options = given && withoutRetired('service', given)
    const settings = { ...options, transport: options?.transport ?? defaultTransportOf({ ...options }) }
    let entry = this.#entries.get(path)
    if (entry === undefined) {
      entry = { service: new ConnectedService(this.#zk, path, options), options: settings }
      this.#entries.set(path, entry)
    } else if (options !== undefined && !isDeepStrictEqual(settings, entry.options)) {
      throw new UsageError(
        `the service '${name}' already has other options: pass them only in the first call`,
      )
    }
    return entry.service
  }
}
