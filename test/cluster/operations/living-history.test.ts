import fc from 'fast-check'
import { expect, test } from 'vitest'
import { LivingCluster, type LivingNode } from '../support/living-cluster.ts'

const nodeIds = ['a', 'b', 'c']

/** Faults that a node survives. */
const faults: Readonly<Record<string, (living: LivingCluster, node: LivingNode) => void>> = {
  freeze: (living, node) => living.freeze(node),
  thaw: (living, node) => living.thaw(node),
  'reset the connection to the servers': (_, { toServers }) => toServers.cut(),
  'hear nothing from the servers': (_, { toServers }) => toServers.hold('in'),
  'reach no server': (_, { toServers }) => toServers.hold('out'),
  'have the servers back': (_, { toServers }) => toServers.heal(),
  'reset the links': (_, { links }) => links.cut(),
  'hear nothing over the links': (_, { links }) => links.hold('in'),
  'send nothing over the links': (_, { links }) => links.hold('out'),
  'have the links back': (_, { links }) => links.heal(),
}

interface Step {
  readonly nodeId: string
  readonly fault: string
  /** The time until the next step. */
  readonly thenMs: number
}

const step: fc.Arbitrary<Step> = fc.record({
  nodeId: fc.constantFrom(...nodeIds),
  fault: fc.constantFrom(...Object.keys(faults)),
  thenMs: fc.constantFrom(10, 100, 1_000, 5_000, 9_000),
})

async function survive(steps: readonly Step[]): Promise<void> {
  await using living = await LivingCluster.start(nodeIds)
  // Each lost worker costs an attempt. No task must fail because of that.
  const job = await living.submit(40, { attempts: 1_000 })
  for (const [i, { nodeId, fault, thenMs }] of steps.entries()) {
    if (i === steps.length / 2) job.openGate()
    faults[fault]!(
      living,
      living.nodes.find(({ node }) => node.id === nodeId)!,
    )
    await living.advance(thenMs)
  }
  for (const node of living.nodes) {
    living.thaw(node)
    node.toServers.heal()
    node.links.heal()
  }
  await living.finish(job)
  await living.expectAllToWork()
  await living.expectQuiet()
  expect(living.violations).toEqual([])
}

test('living nodes - whatever happens to them, one leads at a time, and every task is recorded once', async () => {
  const steps = fc.array(step, { minLength: 30, maxLength: 30 })
  // The seed is fixed, so that every run tests the same histories.
  await fc.assert(fc.asyncProperty(steps, survive), { numRuns: 3, seed: 1, endOnFailure: true })
})
