// `npm run test:windows` tries the real job objects.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { WindowsGroups } from '../../src/windows/windows-groups.ts'

const node = (code: string) => options => spawn(process.execPath, ['-e', code], options)

test('windows - a group lives as long as its job has a process, and only SIGTERM and SIGKILL kill it', async () => {
  const calls: string[] = []
  const job = { hasProcesses: true, kill: () => calls.push('kill'), close: () => calls.push('close') }
  const groups = new WindowsGroups(() => () => job)
  const child = groups.open(node(''))
  await once(child, 'exit')
  for (const signal of [0, 'SIGINT', 'SIGCONT', 'SIGTERM', 'SIGKILL'] as const)
    expect(groups.signal(child.pid!, signal)).toBe(true)
  job.hasProcesses = false
  expect([groups.signal(child.pid!, 'SIGKILL'), groups.signal(child.pid!, 0)]).toEqual([false, false])
  expect([groups.whyIncomplete(), ...calls]).toEqual([undefined, 'kill', 'kill', 'close'])
})

test('windows - without the addon, a group says why it is only its first process', async () => {
  const groups = new WindowsGroups(() => {
    throw new Error('no such module\nRequire stack:')
  })
  expect(groups.whyIncomplete()).toMatch(/^the addon for Windows does not load \(no such module\); install/)
  const child = groups.open(node('setInterval(() => {}, 1_000)'))
  groups.signal(child.pid!, 'SIGKILL')
  await once(child, 'exit')
  expect(groups.signal(child.pid!, 0)).toBe(false)
})
