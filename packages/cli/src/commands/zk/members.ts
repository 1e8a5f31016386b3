import { hubOf } from '@conclave/client'
import { formatEndpoint, parseList, UsageError } from '@conclave/core'
import { InvalidArgumentError } from 'commander'
import { askServer } from '@conclave/launcher'
import { readTextFile } from '@conclave/host/base/text-file'
import { operation, type Operation } from './operation.ts'
import { describeData, describeStat } from './text.ts'

/** How long to wait for the answer to `srvr`. */
const ANSWER_TIMEOUT_MS = 2_000

interface ReconfigOptions {
  readonly s?: true
  readonly v?: bigint
  /** The members, as read from the file that `--file` names. */
  readonly file?: string
  readonly members?: string
  readonly add?: string
  readonly remove?: string
}

/** Operations on the ensemble. */
export const memberOperations: readonly Operation[] = [
  operation<{ readonly s?: true; readonly w?: true; readonly c?: true }>({
    name: 'config',
    description: 'print the members of the ensemble',
    options: [
      ['-s', 'also print the stat'],
      ['-w', 'report the next change'],
      ['-c', 'print only the version and the client addresses'],
    ],
    async run({ zk, signal, onEvent }, _args, { s, w, c }) {
      const { data, stat } = await zk.getConfig({ watch: w === true ? onEvent : undefined, signal })
      const all = data === null ? '' : describeData(data)
      const config = c === true ? forClients(all) : all
      return {
        value: { config, stat },
        text: s === true ? `${config}\n${describeStat(stat)}` : config,
        watches: w === true ? 'once' : undefined,
      }
    },
  }),
  operation<ReconfigOptions>({
    name: 'reconfig',
    description: 'change the members of the ensemble',
    options: [
      ['-s', 'also print the stat'],
      ['-v <version>', 'only if the current configuration has this version, in hexadecimal', parseVersion],
      ['--file <path>', 'read the full member list from this configuration file', readMembers],
      ['--members <list>', "all members: 'server.1=host:2888:3888;2181,...'", checkMembers],
      ['--add <list>', 'members to add or to change', checkMembers],
      ['--remove <ids>', "members to remove: '4,5'", checkIds],
    ],
    writes: true,
    subject: () => '/zookeeper/config',
    async run({ zk, signal }, _args, { s, v, file, members, add, remove }) {
      const whole = [file, members].filter(value => value !== undefined).length
      const parts = [add, remove].filter(value => value !== undefined).length
      if (whole > 1 || (whole === 1) === parts > 0) {
        throw new UsageError('name either all members (--members or --file), or changes (--add, --remove)')
      }
      const newMembers = file ?? members
      const change = { newMembers, joiningServers: add, leavingServers: remove, fromConfig: v }
      const { data, stat } = await zk.reconfig(change, { signal })
      const text = `Committed new configuration:\n${describeData(data)}`
      return {
        value: { config: describeData(data), stat },
        text: s === true ? `${text}\n${describeStat(stat)}` : text,
      }
    },
  }),
  operation({
    name: 'version',
    description: 'print the version of the connected server',
    async run({ zk }) {
      const { endpoint } = zk
      const answer =
        endpoint === undefined
          ? ''
          : await askServer({ ...endpoint, hub: hubOf(zk) }, 'srvr', ANSWER_TIMEOUT_MS).catch(() => '')
      const version = /^Zookeeper version: (.*)$/m.exec(answer)?.[1] ?? null
      const server = endpoint === undefined ? null : formatEndpoint(endpoint)
      return {
        value: { server, version },
        text: `${server}: ${version ?? 'it does not tell its version (srvr)'}`,
      }
    },
  }),
]

function parseVersion(text: string): bigint {
  if (/^(0x)?[0-9a-f]+$/i.test(text)) return BigInt(`0x${text.replace(/^0x/i, '')}`)
  throw new InvalidArgumentError("It must be a version in hexadecimal: 'conclave zk config' shows it.")
}

function readMembers(path: string): string {
  const lines = readTextFile(path)
    .split(/[\r\n]/)
    .map(line => line.trim())
  return checkMembers(lines.filter(line => line.startsWith('server.')).join(','))
}

function checkMembers(list: string): string {
  const members = parseList(list).map(member => member.replace(/\s*=\s*/, '='))
  if (members.length > 0 && members.every(member => /^server\.\d+=[^=]+$/.test(member)))
    return members.join(',')
  throw new InvalidArgumentError('It must be a list such as server.4=zk4:2888:3888;2181.')
}

function checkIds(list: string): string {
  const ids = parseList(list).join(',')
  if (/^\d+(?:,\d+)*$/.test(ids)) return ids
  throw new InvalidArgumentError('It must be a list of numbers, such as 4,5.')
}

/** The version, and the addresses to which clients connect. */
function forClients(config: string): string {
  const lines = config.split('\n')
  const version = lines.find(line => line.startsWith('version='))?.slice('version='.length) ?? ''
  const addresses = lines.flatMap(line => {
    const [, member] = /^server\.\d+=(.*)$/.exec(line) ?? []
    if (member === undefined) return []
    const [servers = '', client = ''] = member.split(';')
    const host = servers.slice(0, servers.indexOf(':'))
    return [/:/.test(client) ? client.replace(/^0\.0\.0\.0:/, `${host}:`) : `${host}:${client}`]
  })
  return `${version} ${addresses.join(',')}`
}
