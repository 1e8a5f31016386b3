import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { applyDefaults } from '../../src/defaults/apply-defaults.ts'
import { DEFAULT_OPTIONS } from '../../src/defaults/default-options.ts'
import { DEFAULTS_VERSIONS } from '../../src/defaults/versions.ts'

/** Never change the list of a released version. Programs rely on it. */
const PINNED = {
  '0.10': [
    'connectCluster, joinCluster, ZooKeeper.connect: shedLoad = true',
    'connectCluster, joinCluster: shortLease = true, without `sessionTimeoutMs`',
    'connectCluster, joinCluster, ZooKeeper.connect: closeWebSockets = true',
    'connectCluster, joinCluster, ZooKeeper.connect: passSignal = true',
    'service: prefetch = true',
    'service: transport = "http", without `fetch`',
    'service: preferReachable = true',
    'service: rejectOnFailover = true',
    'lead: preferReady = true',
    'serve: preferReachable = true',
    'subscribe: maxLagMs = 5000',
    'testCluster: awaitSlowSubscribers = true',
    'startAgent: rollback = true, with `command`',
    'startAgent: startOffline = true, with `command` and without `outageMs`, if the user has a home folder or `XDG_DATA_HOME`',
    'startAgent: listen.connectedPath = "/.conclave/connected"',
  ],
}

test.each(DEFAULTS_VERSIONS)('defaults - the options of %s never change', version => {
  const rows = DEFAULT_OPTIONS.filter(({ since }) => since === version).map(
    ({ calls, option, value, condition }) =>
      `${calls.join(', ')}: ${option} = ${JSON.stringify(value)}${condition ? `, ${condition.text}` : ''}`,
  )
  expect(rows).toEqual(PINNED[version])
})

describe('defaults - of an agent', () => {
  const command = ['node', 'app.js']
  const optionsOf = (options: object) => applyDefaults('startAgent', { defaults: '0.10', ...options }).options

  test('defaults - fill the open options, and leave the given object alone', () => {
    const listen = Object.freeze({ port: 3000 })
    expect(optionsOf({ command, listen, rollback: undefined })).toStrictEqual({
      command,
      listen: { port: 3000, connectedPath: '/.conclave/connected' },
      rollback: true,
      startOffline: true,
    })
  })

  test('defaults - lose against explicit options', () => {
    const own = { command, rollback: false, startOffline: false, listen: { port: 1, connectedPath: '/up' } }
    expect(optionsOf(own)).toStrictEqual(own)
  })

  test('defaults - are left out where they do not apply', () => {
    expect(optionsOf({ program: 'app.js' })).toStrictEqual({ program: 'app.js' })
    expect(optionsOf({ program: 'app.js', listen: 3000 })).toStrictEqual({ program: 'app.js', listen: 3000 })
  })
})

test.each(['startAgent', 'startLocalCluster'] as const)(
  "defaults - %s still ignores an old program's own key of that name",
  call => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => emitWarning.mockRestore())
    for (const defaults of [{ attempts: 3 }, true, 7, undefined, `for ${call}`]) {
      const given = { command: ['node'], defaults }
      expect(applyDefaults(call, given).options).toBe(given)
    }
    expect(emitWarning.mock.calls.map(([message]) => message)).toEqual([
      expect.stringContaining(`${call} ignores defaults: 'for ${call}'`),
    ])
    for (const defaults of ['0.99', 'v0.10', 0.1])
      expect(() => applyDefaults(call, { defaults })).toThrow('0.10')
  },
)

test('defaults - an inherited member of that name is no option', () => {
  const given = Object.create({ defaults() {} }) as object
  expect(applyDefaults('connectCluster', given).options).toBe(given)
})
