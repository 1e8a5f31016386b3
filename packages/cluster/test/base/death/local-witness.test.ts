// @module-tag linux

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { identityOf } from '@conclave/core'
import { expect, test } from 'vitest'
import { ownHostProcess, testify } from '../../../src/base/death/local-witness.ts'

const self = ownHostProcess()!

test('witness - knows whether a process of its host runs', async () => {
  const child = spawn(process.execPath, ['-e', 'process.stdin.resume()'])
  const other = { pidScope: self.pidScope, pid: child.pid!, start: identityOf(child.pid!).incarnation }
  expect(testify(self, other)).toBe('running')
  child.kill('SIGSTOP')
  expect(testify(self, other)).toBe('running')
  child.kill('SIGKILL')
  await once(child, 'exit')
  expect(testify(self, other)).toBe('gone')
})

test('witness - says nothing about another host, or if it does not know its own', () => {
  const unused = { ...self, pid: 2 ** 30 }
  expect(testify(self, unused)).toBe('gone')
  expect(testify(self, { ...unused, pidScope: 'elsewhere' })).toBe('none')
  expect(testify(undefined, unused)).toBe('none')
})
