import { codeOf, UsageError } from '@conclave/core'

/** The first and the last port that nodes may listen on. */
export type PortRange = readonly [first: number, last: number]

const MAX_PORT = 65_535

/** Throws `UsageError` unless each of the nodes can have a port of the range. */
export function checkPortRange(range: PortRange, nodes: number): void {
  const [first, last] = Array.isArray(range) ? (range as PortRange) : [0, 0]
  if (!Number.isInteger(first) || !Number.isInteger(last) || first < 1 || first > last || last > MAX_PORT)
    throw new UsageError(`ports must be [first, last], with numbers from 1 to ${MAX_PORT}`)
  if (last - first + 1 < nodes)
    throw new UsageError(`${nodes} nodes need ${nodes} ports, such as ${first}-${first + nodes - 1}`)
}

/** Calls `listen` with one port after the other, until the port is not in use. Without a range, the system chooses. */
export async function onFreePort<T>(
  range: PortRange | undefined,
  listen: (port: number) => Promise<T>,
): Promise<T> {
  const [first, last] = range ?? [0, 0]
  for (let port = first; ; port++) {
    try {
      return await listen(port)
    } catch (error) {
      const isInUse = codeOf(error) === 'LISTEN' && codeOf((error as Error).cause) === 'EADDRINUSE'
      if (!isInUse || first === last) throw error
      if (port === last) throw new UsageError(`all ports from ${first} to ${last} are in use`, error)
    }
  }
}
