// Describes the versioned defaults from the tables of the library and of the command line.

import { DEFAULT_OPTIONS } from '../../packages/host/dist/defaults/default-options.js'
import { DEFAULTS_VERSIONS } from '../../packages/host/dist/defaults/versions.js'
import { CONDITIONS, DEFAULT_FLAGS } from '../../packages/cli/dist/input/default-flags.js'
import { table } from './table.mjs'

const LATEST = DEFAULTS_VERSIONS.at(-1)

const INTRODUCTION = `A new program should name the latest version of the defaults, which turns on the recommended options.

| where | write |
| --- | --- |
| \`connectCluster\`, \`joinCluster\`, \`testCluster\`, \`ZooKeeper.connect\`, \`startAgent\`, \`startLocalCluster\` | \`defaults: '${LATEST}'\` |
| \`conclave up\`, also with \`--systemd\` or an ecosystem file, and \`conclave config watch\` | \`--defaults ${LATEST}\` |
| an app in an ecosystem file | \`conclave: { defaults: '${LATEST}' }\` |

- **The defaults of a released version never change.** Each version includes the earlier versions. Without a version, the defaults are those of 0.9.0.
- Explicit options win. A default that does not apply, or that conflicts with an explicit option, is left out.
- A connection passes its defaults to its services. An agent passes none to the code in its replicas, so name the version in both places.
- Replicas with different versions, or with none, work together.
- No version weakens a guarantee, trusts input, or takes over the process. So \`isIdempotent\`, \`mayOverlap\`, \`retryWrites\`, \`failOpen\`, \`--trust-proxy\` and \`closeOnSignal\` stay explicit.`

const code = text => `\`${text}\``
const literal = value => (typeof value === 'string' ? `'${value}'` : String(value))

/** Returns the text of docs/reference/defaults.md. */
export function defaultsPage() {
  return ['# Versioned defaults', INTRODUCTION, ...DEFAULTS_VERSIONS.toReversed().flatMap(sectionsOf)].join(
    '\n\n',
  )
}

function sectionsOf(version) {
  const options = DEFAULT_OPTIONS.filter(({ since }) => since === version).map(optionRow)
  const flags = DEFAULT_FLAGS.filter(({ since }) => since === version).map(flagRow)
  return [
    ...sectionOf(`${version} in the library`, ['call', 'option', 'reason'], options),
    ...sectionOf(
      `${version} on the command line`,
      ['flag', 'key under `conclave`', 'applies to', 'turn it off with', 'reason'],
      flags,
    ),
  ]
}

function sectionOf(title, head, rows) {
  return rows.length === 0 ? [] : [`## ${title}`, table(head, rows)]
}

function optionRow({ calls, condition, option, value, reason }) {
  const where = [calls.map(code).join(', '), ...(condition === undefined ? [] : [condition.text])].join(' ')
  return [where, code(`${option}: ${literal(value)}`), reason]
}

function flagRow({ flags: [on, off] = [], key, value, appliesTo, reason }) {
  const hasKey = appliesTo !== 'configWatch'
  return [
    on === undefined ? 'none' : code(value === true ? on : `${on} ${value}`),
    hasKey ? code(`${key}: ${literal(value)}`) : 'none',
    CONDITIONS[appliesTo],
    [off, hasKey && `${key}: false`].filter(Boolean).map(code).join(' or '),
    reason,
  ]
}
