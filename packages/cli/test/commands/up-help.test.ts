import { expect, test } from 'vitest'
import { upCommand } from '../../src/commands/up/command.ts'

test('up - the help shows the common options first, and groups the others', () => {
  const [, common, ...groups] = upCommand()
    .helpInformation()
    .split(/^(?=Options:|(?!Arg|Usage)[A-Z].*:$)/m)
  expect(common.match(/(?<=^ {2}(-\w, )?--)[\w-]+/gm).join(' ')).toBe(
    'connect detach systemd nodes name watch listen env-file check help',
  )
  expect(groups).toHaveLength(6)
})
