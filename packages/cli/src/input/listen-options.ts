import type { Endpoint } from '@conclave/core'
import { InvalidArgumentError, type Command } from 'commander'
import { positiveDuration, wholeNumber } from './quantities.ts'

export function addListenOptions(command: Command): Command {
  return command
    .option(
      '--listen <address>',
      'load-balance HTTP from HOST:PORT across the healthy replicas; HOST defaults to 127.0.0.1',
      parseAddress,
    )
    .option('--trust-proxy', 'with --listen: trust incoming X-Forwarded-* headers')
    .option(
      '--max-pending <requests>',
      'with --listen: return 503 once every replica has this many pending requests (default: 256)',
      wholeNumber(1, 1_000_000),
    )
    .option(
      '--max-connections <count>',
      'with --listen: maximum number of open connections (default: 10000)',
      wholeNumber(1, 1_000_000),
    )
    .option(
      '--idle-timeout <duration>',
      'with --listen: close connections that are idle for this long (default: 75s)',
      positiveDuration,
    )
    .option(
      '--connected-path <path>',
      "with --listen: answer a load balancer's check at this path, with 503 while this host has no hub or no healthy replica, or is cut off from its service's leader (default: /.conclave/connected)",
      parsePath,
    )
    .option('--no-connected-path', 'reserve no such path')
}

function parsePath(text: string): string {
  if (/^\/[\w.~/-]*$/.test(text)) return text
  throw new InvalidArgumentError('It must be a plain path, such as /connected.')
}

function parseAddress(text: string): Endpoint {
  const [, ipv6, host = ipv6 ?? '127.0.0.1', digits] = /^(?:\[(.+)\]:|([\w.-]+)?:)?(\d+)$/.exec(text) ?? []
  const port = Number(digits)
  if (port >= 1 && port <= 65_535) return { host, port }
  throw new InvalidArgumentError(
    'It must be a port from 1 to 65535, or an address such as 0.0.0.0:3000 or [::]:3000.',
  )
}
