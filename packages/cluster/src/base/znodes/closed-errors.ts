import { closedClusterError } from '@conclave/client'
import { codeOf, type ConclaveError } from '@conclave/core'

/** A closed cluster throws `ClosedError`, with or without a hub. Only its recipes show the error of the ZooKeeper client. */
export function throwAsClosed(error: unknown): never {
  throw codeOf(error) === 'CLIENT_CLOSED' ? closedClusterError((error as ConclaveError).outcome) : error
}

/** Applies `throwAsClosed` to these methods. */
export function withClosedErrors<Name extends string, Target extends Record<Name, Method>>(
  target: Target,
  names: readonly Name[],
): Target {
  for (const name of names) {
    const method: Method = target[name].bind(target)
    const value = (...args: never[]): Promise<unknown> => method(...args).catch(throwAsClosed)
    Object.defineProperty(target, name, { value, writable: true, configurable: true })
  }
  return target
}

type Method = (...args: never[]) => Promise<unknown>

export async function* readUntilClosed<Item>(
  items: AsyncIterable<Item>,
): AsyncGenerator<Item, void, undefined> {
  try {
    yield* items
  } catch (error) {
    throwAsClosed(error)
  }
}
