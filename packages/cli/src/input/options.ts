import { existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { agentVariable, consoleLogger, expandHome, UsageError, type Logger } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { jsonLogger, logsJson } from '@conclave/host/base/json-log'
import { LOG_ENVIRONMENT_VARIABLE } from '@conclave/host/local-cluster/node-log'
import type { PortRange } from '@conclave/host/base/port-range'
import { splitReference } from '@conclave/host/modules/load-export'
import { checkName } from './znode-path.ts'
import { memoryLimit } from './memory-limit.ts'
import { countOrCores, duration, list, positiveDuration, wholeNumber } from './quantities.ts'

/** The options that several commands share. */

export function clusterOption(): Option {
  return new Option('--cluster <name>', 'the cluster name')
    .default(agentVariable('CONCLAVE_CLUSTER') ?? 'default')
    .argParser(checkName)
}

export function nodesOption(what: string = 'nodes'): Option {
  return new Option(
    '-n, --nodes <count>',
    `how many ${what} to start on this machine; 'max' starts one per CPU core`,
  )
    .default(4)
    .argParser(countOrCores)
}

export function slotsOption(): Option {
  return new Option('--slots <count>', 'how many tasks each node runs concurrently').argParser(wholeNumber(1))
}

export function threadsOption(): Option {
  return new Option(
    '--threads <count>',
    'how many threads the slots share; use 1 for I/O-bound tasks (default: one per slot)',
  ).argParser(wholeNumber(1))
}

export function maxTaskHeapOption(): Option {
  return new Option(
    '--max-task-heap <size>',
    'fail a task whose heap exceeds this size, such as 512MB (default: the Node.js limit)',
  ).argParser(memoryLimit('--max-task-heap'))
}

export function labelsOption(): Option {
  return new Option(
    '--labels <names>',
    "labels that jobs can require of a node, such as 'gpu,ssd' (default: none)",
  ).argParser(list)
}

export function repeatable(flags: string, description: string): Option {
  return new Option(flags, `${description}; may be repeated`).argParser(
    (value: string, values: readonly string[]) => [...values, value],
  )
}

export function checkOption(): Option {
  return repeatable(
    '--check <check>',
    'a health check: an http:// or https:// URL, tcp://HOST:PORT, or a shell command that must exit with code 0',
  )
}

export function checkIntervalOption(): Option {
  return new Option(
    '--check-interval <duration>',
    'the health check interval; a node gets no tasks after three failures (default: 5s)',
  ).argParser(positiveDuration)
}

export function priorityOption(): Option {
  return new Option(
    '--priority <number>',
    'election priority; the highest takes over when the leader stops (default: 0)',
  ).argParser(wholeNumber(0))
}

export function hostOption(): Option {
  return new Option(
    '--host <address>',
    'the address where a node listens for the leader (default: the local address used to reach the servers)',
  )
}

export function advertisedHostOption(): Option {
  return new Option(
    '--advertised-host <address>',
    'the address that the leader should connect to, for example behind NAT (default: --host)',
  )
}

export function portOption(): Option {
  return new Option(
    '--port <ports>',
    'the port on which a node listens for the leader and for producers, or a range such as 7000-7003 (default: any free port)',
  ).argParser(portRange)
}

/** Port 0 means any free port. */
function portRange(text: string): PortRange {
  const [first, last = first, ...rest] = text.split(/(?<=\d)[-:]/).map(wholeNumber(0, 65_535))
  if ((first! > 0 || last === 0) && first! <= last! && rest.length === 0) return [first!, last!]
  throw new InvalidArgumentError('It must be a port, or a range such as 7000-7003.')
}

export function drainTimeoutOption(): Option {
  return new Option(
    '--drain-timeout <duration>',
    'how long running tasks get to finish during a graceful shutdown (default: 10s)',
  ).argParser(duration)
}

export function valuesFolderOption(): Option {
  return new Option(
    '--values-folder <folder>',
    'where large inputs and results are kept until their job is removed (default: /var/tmp)',
  ).argParser(folderPath)
}

export function storeOption(): Option {
  return new Option(
    '--store <url>',
    'the store to use if the cluster has none yet: a folder that all nodes share, or s3://bucket/prefix',
  )
    .env('CONCLAVE_STORE_URL')
    .argParser(storeUrl)
}

export function valueStoreOption(): Option {
  return new Option(
    '--value-store <file#name>',
    'an exported { put, get, delete } that keeps large values outside the cluster',
  ).argParser(exportReference)
}

export function partitionsOption(): Option {
  return new Option(
    '--partitions <file#name>',
    'an exported { count, run }; each partition runs on exactly one node',
  ).argParser(exportReference)
}

/** Checks only the form and the file. The nodes load the export later. */
function exportReference(text: string): string {
  const { path, name } = splitReference(text)
  if (name !== '' && existsSync(resolve(path))) return text
  throw new InvalidArgumentError("It must be an existing file, '#' and the name of its export.")
}

/** Commander would repeat a wrong value, and a URL may contain a password. */
function storeUrl(text: string): string {
  if (/^(s3:\/\/|file:\/\/\/)/.test(text)) return text
  if (text === '' || /^[a-z][a-z0-9+]+:\//i.test(text))
    throw new UsageError('--store must be a folder, or s3://bucket/prefix')
  return folderPath(expandHome(text))
}

/** Returns the absolute path of a folder, which need not exist. */
function folderPath(text: string): string {
  const path = resolve(text)
  let existing = path
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing)
  if (statSync(existing).isDirectory()) return path
  throw new InvalidArgumentError('It is not a folder.')
}

export function tasksOption(): Option {
  return new Option(
    '-t, --tasks <module>',
    'a JavaScript or TypeScript file whose exported functions are tasks; may be repeated',
  )
    .default([], 'none')
    .argParser((path: string, paths: string[]) => [...paths, path])
}

/** The `logger` option for everything that a command starts. With `--verbose`, the nodes show their logs too. */
export function verboseLogger(command: Command): { readonly logger?: Logger } {
  if (command.optsWithGlobals<{ verbose?: boolean }>().verbose !== true)
    return logsJson() ? { logger: jsonLogger() } : {}
  process.env[LOG_ENVIRONMENT_VARIABLE] = '1'
  return { logger: consoleLogger('debug') }
}
