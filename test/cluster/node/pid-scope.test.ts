import { pidScope } from '@conclave/core'
import { TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'

const PRINT = `
import { pidScope } from ${JSON.stringify(import.meta.resolve('@conclave/core'))}
console.log(pidScope())`

async function scopeUnder(...wrapper: string[]): Promise<string> {
  const [command, ...args] = [...wrapper, process.execPath, '--input-type=module', '-e', PRINT]
  const child = new TestProcess(command, args)
  expect(await child.ended, child.stderr).toMatchObject({ code: 0 })
  return child.stdout.trim()
}

test('pid scope - two processes of one host share it', async () => {
  expect(await scopeUnder()).toMatch(/^[0-9a-f]{32}$/)
  expect(await scopeUnder()).toBe(pidScope())
})

test('pid scope - a container is no witness for its host', { tags: ['root'] }, async () => {
  const contained = await scopeUnder('unshare', '--pid', '--fork', '--mount-proc')
  expect(contained).toMatch(/^[0-9a-f]{32}$/)
  expect(contained).not.toBe(pidScope())
  // This process sees the `/proc` of its host, in which its own pids mean other processes.
  expect(await scopeUnder('unshare', '--pid', '--fork')).toBe('undefined')
})
