import { connectCluster, joinCluster, type ClusterNode } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

const COUNT = 6

let server: EmbeddedServerProcess

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
})

afterAll(() => server.close())

/** The current owner of each partition, and every start of a partition that was not free. */
class Owners {
  readonly current = new Map<number, string>()
  readonly #tokens = new Map<number, bigint>()
  readonly conflicts: string[] = []

  join(nodeId: string): Promise<ClusterNode> {
    return joinCluster({
      connect: server.connectString,
      nodeId,
      slots: 1,
      partitions: {
        count: COUNT,
        run: async (partition, { signal, fencingToken }) => {
          const isFree = !this.current.has(partition) && fencingToken > (this.#tokens.get(partition) ?? 0n)
          if (!isFree) this.conflicts.push(`${nodeId} ${partition}`)
          this.current.set(partition, nodeId)
          this.#tokens.set(partition, fencingToken)
          await new Promise(resolve => signal.addEventListener('abort', resolve))
          this.current.delete(partition)
        },
      },
    })
  }

  countOf(nodeId: string): number {
    return [...this.current.values()].filter(owner => owner === nodeId).length
  }
}

test('partitions - each runs on one node, and moves when nodes come and go', async () => {
  const owners = new Owners()
  const first = await owners.join('a')
  await eventually(() => owners.countOf('a') === COUNT, { what: 'all partitions on the first node' })
  const second = await owners.join('b')
  await eventually(() => owners.countOf('a') === 3 && owners.countOf('b') === 3, { what: 'equal shares' })
  await using cluster = await connectCluster({ connect: server.connectString })
  const { partitions } = await cluster.status()
  expect(partitions).toEqual(Array.from({ length: COUNT }, (_, partition) => owners.current.get(partition)))
  await first.close()
  await eventually(() => owners.countOf('b') === COUNT, { what: 'all partitions on the second node' })
  await second.close()
  expect([owners.conflicts, owners.current.size]).toEqual([[], 0])
})

test('partitions - wrong options are refused', async () => {
  const join = (count: number): Promise<ClusterNode> =>
    joinCluster({ connect: server.connectString, partitions: { count, run: () => {} } })
  await expect(join(0)).rejects.toThrow(UsageError)
})
