import { expect, test } from 'vitest'
import { watchCommand } from '../src/commands/config/watch.ts'
import { upCommand } from '../src/commands/up/command.ts'
import { withDefaults, type UpOptions } from '../src/commands/up/up-options.ts'

function optionsOf(flags: string, hasProgram: boolean): object {
  const command = upCommand()
  command.parseOptions(flags.split(' '))
  const { rollback, startOffline, connectedPath } = withDefaults(command.opts<UpOptions>(), hasProgram)
  return { rollback, startOffline, connectedPath }
}

const ON = { rollback: true, startOffline: true }

test.each([
  ['--listen 3000', true, { ...ON, connectedPath: '/.conclave/connected' }],
  ['-n 2', true, ON],
  ['-n 2', false, {}],
  ['--defaults 0.10', true, ON],
  ['--connected-path /up --listen 3000', true, { ...ON, connectedPath: '/up' }],
  [
    '--no-rollback --no-start-offline --no-connected-path --listen 3000 --defaults=0.10',
    true,
    { rollback: false, startOffline: false, connectedPath: false },
  ],
])('default flags - up %s, with a program: %s', (flags, hasProgram, values) => {
  expect(optionsOf(flags, hasProgram)).toEqual(values)
})

test.each([upCommand, watchCommand])('default flags - --defaults is hidden, and takes only 0.10', command => {
  expect(command().helpInformation()).not.toContain('--defaults')
  expect(command().parseOptions(['--defaults', '0.10'])).toEqual({ operands: [], unknown: [] })
  expect(() => command().parseOptions(['--defaults', '0.11'])).toThrow(
    '--defaults is no longer an option, because the recommended settings are the defaults; remove it',
  )
})
