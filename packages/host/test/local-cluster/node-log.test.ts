import { afterEach, expect, test, vi } from 'vitest'
import { warningLogger } from '../../src/local-cluster/node-log.ts'

afterEach(() => void vi.restoreAllMocks())

test('audit line for people - shows the settings that have changed', () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const entry = { at: 'noon', by: 'ann', action: 'queue.configure', subject: 'mails' }

  warningLogger().log('info', 'audit', { ...entry, changes: { rateLimit: { max: 3 } } })

  expect(write.mock.calls).toEqual([
    ['Audit: noon ann queue.configure mails [changes { rateLimit: { max: 3 } }]\n'],
  ])
})
