// Runs each test of a service a second time, with `transport: 'fetch'` as the default of its services.

import type { connectCluster } from '@conclave/cluster'
import { expect, test as once } from 'vitest'

const SUFFIX = ', on fetch'

const twice =
  (register: (...parameters) => void) =>
  (title: string, ...rest): void => {
    const [options, body] = typeof rest[0] === 'function' ? [{}, rest[0]] : rest
    register(title, ...rest)
    register(title + SUFFIX, { ...options, tags: ['ci'] }, body)
  }

export const test = Object.assign(twice(once), {
  for: cases => twice(once.for(cases)),
  each: cases => twice(once.each(cases)),
}) as typeof once

export function useTransportOfTest(cluster: Awaited<ReturnType<typeof connectCluster>>): void {
  if (!expect.getState().currentTestName?.includes(SUFFIX)) return
  const service = cluster.service.bind(cluster)
  const known = new Set<string>()
  cluster.service = (name, options) => {
    const keepsOptions = options === null || options?.fetch || (options === undefined && known.has(name))
    const result = service(name, keepsOptions ? options : { transport: 'fetch', ...options })
    known.add(name)
    return result
  }
}
