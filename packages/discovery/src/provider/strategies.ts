import { UsageError, type Random } from '@conclave/core'
import { lend } from '@conclave/recipes'
import type { ServiceInstance } from '../service-instance.ts'

/** What a strategy may use apart from the instances. */
export interface PickContext {
  /** The routing key, such as the id of a user. Only `consistentHash` needs it. */
  readonly key: string | undefined
  readonly random: Random
}

/** Chooses one of the instances. Returns `undefined` only for an empty list. The instances are in no order. */
export type StrategyFunction = (
  instances: readonly ServiceInstance[],
  context: PickContext,
) => ServiceInstance | undefined

/** What a provider accepts as its strategy. */
export type ProviderStrategy = StrategyFunction

const trusted = new WeakSet<StrategyFunction>()

/** Chooses the instances in turn. The first one is random, so that many clients do not all begin with the same instance. */
export function roundRobin(): StrategyFunction {
  let lastId: string | undefined
  return trust((instances, { random }) => {
    const chosen = lastId === undefined ? anyOf(instances, random) : nextAfter(lastId, instances)
    lastId = chosen?.id ?? lastId
    return chosen
  })
}

/** Chooses a random instance. `random` replaces the random numbers of the provider's platform. */
export function randomly(random?: Random): StrategyFunction {
  return trust((instances, context) => anyOf(instances, random ?? context.random))
}

/** Chooses a random instance. One with weight 2 is chosen twice as often as one with weight 1. */
export function weighted(): StrategyFunction {
  return leastBy(({ weight }, { random }) => waitingTime(random.float(), weight))
}

/**
 * Chooses the same instance for the same `key`, in all programs. When an instance comes or goes, only its own
 * share of the keys moves. Respects weights.
 */
export function consistentHash(): StrategyFunction {
  return leastBy(({ id, weight }, { key }) => {
    if (key === undefined) throw new UsageError("consistentHash() needs a key: pick({ key: 'user-7' })")
    return waitingTime(hash(`${key}/${id}`), weight)
  })
}

/** Keeps one instance as long as it can be used. Then `inner` chooses another. Default `randomly()`. */
export function sticky(inner: StrategyFunction = randomly()): StrategyFunction {
  let chosenId: string | undefined
  return trust((instances, context) => {
    const chosen = instances.find(({ id }) => id === chosenId) ?? applyStrategy(inner, instances, context)
    chosenId = chosen?.id
    return chosen
  })
}

/** Lets `inner` choose among the instances in this zone, or among all if the zone has none. */
export function sameZoneFirst(zone: string, inner: StrategyFunction = roundRobin()): StrategyFunction {
  return trust((instances, context) => {
    const near = instances.filter(instance => instance.zone === zone)
    return applyStrategy(inner, near.length > 0 ? near : instances, context)
  })
}

/** Calls a strategy. A user's strategy gets copies of the instances, because it may modify them. */
export function applyStrategy(
  strategy: StrategyFunction,
  instances: readonly ServiceInstance[],
  context: PickContext,
): ServiceInstance | undefined {
  if (trusted.has(strategy)) return strategy(instances, context)
  const copies = instances.map(lend)
  const chosen = strategy([...copies], context)
  return chosen && (instances[copies.indexOf(chosen)] ?? chosen)
}

/** Marks a strategy that needs no copies of the instances. */
function trust(strategy: StrategyFunction): StrategyFunction {
  trusted.add(strategy)
  return strategy
}

function anyOf(instances: readonly ServiceInstance[], random: Random): ServiceInstance | undefined {
  return instances[Math.floor(random.float() * instances.length)]
}

/** The next instance in the ring of ids. This stays fair while instances come and go. */
function nextAfter(id: string, instances: readonly ServiceInstance[]): ServiceInstance | undefined {
  let first: ServiceInstance | undefined
  let next: ServiceInstance | undefined
  for (const instance of instances) {
    if (first === undefined || instance.id < first.id) first = instance
    if (instance.id > id && (next === undefined || instance.id < next.id)) next = instance
  }
  return next ?? first
}

function leastBy(valueOf: (instance: ServiceInstance, context: PickContext) => number): StrategyFunction {
  return trust((instances, context) => {
    let least: ServiceInstance | undefined
    let leastValue = Infinity
    for (const instance of instances) {
      const value = valueOf(instance, context)
      if (least !== undefined && value >= leastValue) continue
      least = instance
      leastValue = value
    }
    return least
  })
}

/**
 * Turns a uniform random number into an exponentially distributed time with the rate `weight`. The probability that an
 * instance has the shortest time is proportional to its weight. With weight 0, the time is infinite.
 */
function waitingTime(uniform: number, weight: number): number {
  return -Math.log(1 - uniform) / weight
}

/** A number in [0, 1) that depends on every character of the text. (FNV-1a, then the finalizer of MurmurHash3) */
function hash(text: string): number {
  let h = 0x811c9dc5
  for (let i = 0; i < text.length; i++) h = Math.imul(h ^ text.charCodeAt(i), 0x01000193)
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return ((h ^ (h >>> 16)) >>> 0) / 2 ** 32
}
