// The versioned defaults of the command line. They only supply values of ordinary flags and keys, and no other code asks for the
// version. The rows of a released version never change.

import { includesDefaultsOf, type DefaultsVersion } from '@conclave/host/defaults/versions'

/** The settings that have a row, by their keys under `conclave` in an ecosystem file. Only `config watch` has `retry`. */
export interface DefaultValues {
  readonly rollback?: boolean
  readonly startOffline?: boolean
  readonly connectedPath?: string | false
  readonly openStdin?: boolean
  readonly preferDeployEnv?: boolean
  readonly retry?: boolean
}

/** A row applies only if its condition holds. */
export const CONDITIONS = {
  program: 'a program after `--`; the apps of an ecosystem file have it anyway',
  savedPlan: 'a program or an app, if the user has a home folder or `XDG_DATA_HOME`',
  stablePort: 'a program or an app with a stable port',
  app: 'an app of an ecosystem file',
  configWatch: 'the program of `config watch`',
} as const

export type Condition = keyof typeof CONDITIONS

export interface DefaultFlag {
  readonly since: DefaultsVersion
  readonly key: keyof DefaultValues
  /** The flag, and the flag that turns it off. In an ecosystem file, the value `false` turns each key off. */
  readonly flags?: readonly [on: string, off: string]
  readonly value: string | true
  readonly appliesTo: Condition
  /** In Markdown, for the reference. */
  readonly reason: string
}

export const DEFAULT_FLAGS: readonly DefaultFlag[] = [
  {
    since: '0.10',
    key: 'rollback',
    flags: ['--rollback', '--no-rollback'],
    value: true,
    appliesTo: 'program',
    reason:
      "A failed restart returns every host to the last good release, and a crashed replica never starts an untested release. Behind `--listen`, a replica [must answer `HEAD /`](rules/programs.md#restarts-and-releases), so give a server that has only WebSockets `--check 'tcp://127.0.0.1:$PORT'`.",
  },
  {
    since: '0.10',
    key: 'startOffline',
    flags: ['--start-offline', '--no-start-offline'],
    value: true,
    appliesTo: 'savedPlan',
    reason: 'A host that reboots during an outage of the hubs still starts its replicas.',
  },
  {
    since: '0.10',
    key: 'connectedPath',
    flags: ['--connected-path', '--no-connected-path'],
    value: '/.conclave/connected',
    appliesTo: 'stablePort',
    reason:
      'A load balancer can avoid a host that is still starting, or is cut off from the hubs or from its leader.',
  },
  {
    since: '0.10',
    key: 'openStdin',
    value: true,
    appliesTo: 'app',
    reason: 'pm2 keeps standard input open, and some tools in watch mode exit when it ends.',
  },
  {
    since: '0.10',
    key: 'preferDeployEnv',
    value: true,
    appliesTo: 'app',
    reason:
      "With `--env production`, pm2 lets `deploy.production.env` override an app's `env`, which often has development values.",
  },
  {
    since: '0.10',
    key: 'retry',
    flags: ['--retry', '--no-retry'],
    value: true,
    appliesTo: 'configWatch',
    reason: 'A reload that fails once does not leave its host with an old value until the next change.',
  },
]

/** Returns the values of the rows whose conditions hold. Spread the explicit settings over them. */
export function defaultValuesOf(
  version: DefaultsVersion | undefined,
  conditions: Partial<Record<Condition, boolean>>,
): DefaultValues {
  const rows = DEFAULT_FLAGS.filter(
    row => includesDefaultsOf(version, row.since) && conditions[row.appliesTo],
  )
  return Object.fromEntries(rows.map(({ key, value }) => [key, value]))
}
