// Agents on machines of different sizes.

import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { printed, test } from '../../support/stage.ts'

test('scale - spreads two replicas over a large and a small machine', async ({ stage }) => {
  await stage.hub()
  const text = `import os from 'node:os'; import { syncBuiltinESMExports } from 'node:module'
    os.availableParallelism = () => Number(process.env.CORES)
    syncBuiltinESMExports()
    const agent = await conclave.startAgent({ nodes: 0, command: ['sleep', '600'] })
    setInterval(() => console.log('copies', agent.size), 50)`
  const agents = ['16', '1'].map(CORES => stage.script(text, { CORES }))
  for (const agent of agents) await printed(agent, 'copies')
  await (await stage.connect()).scale(2)
  const sizes = () => agents.map(({ stdout }) => Number(stdout.trim().at(-1)))
  await eventually(() => sizes()[0]! + sizes()[1]! === 2)
  expect(sizes()).toEqual([1, 1])
})
