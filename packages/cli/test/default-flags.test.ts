import { expect, test } from 'vitest'
import { watchCommand } from '../src/commands/config/watch.ts'
import { upCommand } from '../src/commands/up/command.ts'
import { withDefaults, type UpFlags } from '../src/commands/up/up-options.ts'
import { DEFAULT_FLAGS } from '../src/input/default-flags.ts'
import { asksForRollback } from '../src/input/defaults-option.ts'

function optionsOf(flags: string, hasProgram: boolean): object {
  const command = upCommand()
  command.parseOptions(flags.split(' '))
  const options: Partial<UpFlags> = withDefaults(command.opts<UpFlags>(), hasProgram)
  const { rollback, startOffline, connectedPath, defaults } = options
  return { rollback, startOffline, connectedPath, defaults }
}

test('default flags - the rows of 0.10 never change after its release', () => {
  const rows = DEFAULT_FLAGS.filter(({ since }) => since === '0.10')
  expect(rows.map(({ key, value, appliesTo }) => [key, value, appliesTo])).toEqual([
    ['rollback', true, 'program'],
    ['startOffline', true, 'savedPlan'],
    ['connectedPath', '/.conclave/connected', 'stablePort'],
    ['openStdin', true, 'app'],
    ['preferDeployEnv', true, 'app'],
    ['retry', true, 'configWatch'],
  ])
})

test('default flags - each flag of a row sets its key, and has a negation', () => {
  const options = [...upCommand().options, ...watchCommand().options]
  for (const { key, flags } of DEFAULT_FLAGS.filter(row => row.flags !== undefined))
    expect(options.filter(option => option.attributeName() === key).map(({ long }) => long)).toEqual(flags)
})

const ON = { rollback: true, startOffline: true }

test.each([
  ['--listen 3000', true, {}],
  ['--defaults 0.10 --listen 3000', true, { ...ON, connectedPath: '/.conclave/connected' }],
  ['--defaults=0.10', true, ON],
  ['--defaults 0.10', false, {}],
  ['--connected-path /up --listen 3000 --defaults 0.10', true, { ...ON, connectedPath: '/up' }],
  [
    '--no-rollback --no-start-offline --no-connected-path --listen 3000 --defaults 0.10',
    true,
    { rollback: false, startOffline: false, connectedPath: false },
  ],
])('default flags - up %s, with a program: %s', (flags, hasProgram, values) => {
  expect(optionsOf(flags, hasProgram)).toEqual(values)
  if (hasProgram) expect(asksForRollback(flags.split(' '))).toBe('rollback' in values && values.rollback)
})
