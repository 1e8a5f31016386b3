// A program may wait for its own listing before it passes its agent's check, while that listing waits for the check.
// So a starting instance is visible to all connections of its own thread, and to nobody else.

import { AGENT_VERDICTS_VARIABLE, agentVariable, agentVerdict } from '@conclave/core'
import type { InstanceSource } from './cache/instance-source.ts'
import type { ServiceInstance } from './service-instance.ts'

/** By the path of the service, and then by ID. */
const starting = new Map<string, Map<string, ServiceInstance>>()
const listeners = new Set<(servicePath: string, id: string) => void>()

/** `undefined` removes the instance. */
export function setStarting(servicePath: string, id: string, instance: ServiceInstance | undefined): void {
  const instances = starting.get(servicePath) ?? new Map<string, ServiceInstance>()
  if (instance !== undefined) starting.set(servicePath, instances.set(id, instance))
  else if (!instances.delete(id)) return
  for (const listener of [...listeners]) listener(servicePath, id)
}

export function startingAt(servicePath: string): ReadonlyMap<string, ServiceInstance> {
  return starting.get(servicePath) ?? new Map()
}

/** Whether the instance belongs to this thread, and has not passed its check yet. */
export function isOwnUnchecked(servicePath: string, { id }: ServiceInstance): boolean {
  return startingAt(servicePath).has(id) && agentVerdict()?.state === 'starting'
}

/** Adds the starting instances to a source. A listing takes precedence. */
export function withStarting(source: InstanceSource, servicePath: string): InstanceSource {
  const mayStart =
    agentVariable(AGENT_VERDICTS_VARIABLE) !== undefined &&
    (agentVerdict()?.state ?? 'starting') === 'starting'
  if (!mayStart) return source
  const listed = new Set<string>()
  let off = (): void => {}
  return {
    async start(onInstance, options) {
      const show = (path: string, id: string): void => {
        if (path === servicePath && !listed.has(id)) onInstance(id, startingAt(path).get(id))
      }
      await source.start((id, instance) => {
        if (instance === undefined) listed.delete(id)
        else listed.add(id)
        onInstance(id, instance ?? startingAt(servicePath).get(id))
      }, options)
      listeners.add(show)
      off = () => void listeners.delete(show)
      for (const id of startingAt(servicePath).keys()) show(servicePath, id)
    },
    close() {
      off()
      return source.close()
    },
  }
}
