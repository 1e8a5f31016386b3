import { spawn } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { usageByGroup } from '../../src/platform/agent/process-usage.ts'

test('process usage - ps reports the memory of a process group', { tags: ['full'] }, async () => {
  const program = 'globalThis.kept = Buffer.alloc(1e8, 1); console.log(); process.stdin.resume()'
  const child = spawn(process.execPath, ['-e', program], { detached: true })
  onTestFinished(() => void child.kill())
  await new Promise(resolve => child.stdout.once('data', resolve))
  const usage = (await usageByGroup()).get(child.pid!)
  expect(usage?.memoryBytes).toBeGreaterThan(1e8)
  expect(usage?.memoryBytes).toBeLessThan(3e8)
  expect(usage?.cpuMs).toBeGreaterThanOrEqual(0)
})
