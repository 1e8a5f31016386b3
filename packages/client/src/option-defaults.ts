// A connection can supply option values to the calls that use it later, such as `service` and `lead`. Those calls see only
// ordinary options. The package `conclave` has the table of these values.

import type { ZooKeeper } from './client.ts'

/** Returns the options of a call with the values that they leave open. @internal */
export type SupplyDefaults = <Options>(call: string, options: Options) => Options

const suppliers = new WeakMap<ZooKeeper, SupplyDefaults>()

/** @internal */
export function setDefaults(zk: ZooKeeper, supply: SupplyDefaults): void {
  suppliers.set(zk, supply)
}

/** Check the caller's own options first, because a supplied value would hide an object without any known option. @internal */
export function withDefaults<Options>(zk: ZooKeeper, call: string, options: Options): Options {
  return suppliers.get(zk)?.(call, options) ?? options
}
