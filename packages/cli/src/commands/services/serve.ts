import { formatEndpoint, isLoopback, UsageError, type Endpoint } from '@conclave/core'
import type { InstanceFormat } from '@conclave/discovery'
import type { RegistryOptions, RegistryProtocol, RegistryServer } from '@conclave/registry'
import { Command, Option } from 'commander'
import { reportOutages } from '../../connecting/report-outages.ts'
import { accessOf, addAccessOptions, auditLogger, type AccessValues } from '../../input/access-options.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { list, size, wholeNumber } from '../../input/quantities.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { parseAcl } from '../../input/access-list.ts'
import { addRegistryOptions, formatOption, type RegistryValues } from './registry.ts'
import {
  checkZooKeeperValues,
  describeZooKeeperPort,
  serveZooKeeper,
  type ZooKeeperValues,
} from './serve-zookeeper.ts'

const TOKEN_VARIABLE = 'CONCLAVE_REGISTRY_TOKEN'
const READ_TOKEN_VARIABLE = 'CONCLAVE_REGISTRY_READ_TOKEN'

interface ServeOptions
  extends RegistryValues, AccessValues, ZooKeeperValues, Partial<Record<RegistryProtocol, number>> {
  readonly format: InstanceFormat
  readonly datacenter: string
  readonly allowChecks?: readonly string[]
  readonly maxInstances?: number
  readonly maxSize?: number
  readonly maxWaiting?: number
  readonly maxBodySize?: number
  readonly acl?: ReturnType<typeof parseAcl>
  readonly json?: true
}

type Protocol = RegistryProtocol | 'zookeeper'

/** Where people find each protocol. */
const PLACES: Readonly<Record<Protocol, (address: string, url: string, values: ServeOptions) => string>> = {
  zookeeper: (address, _, values) => describeZooKeeperPort(address, values),
  consul: (_, url) => `Consul's API is at ${url}`,
  eureka: (_, url) => `Eureka's API is at ${url}/eureka/`,
  prometheus: (_, url) => `Prometheus finds its targets at ${url}/targets`,
  dns: address => `DNS is at ${address}, with names such as web.service.consul`,
}

/** `conclave services serve`: the registry, and the znodes of a hub, for clients of other systems. */
export function serveCommand(): Command {
  const port = (flag: string, what: string): Option =>
    new Option(`--${flag} <port>`, what).argParser(wholeNumber(0, 65_535))
  return addAccessOptions(addRegistryOptions(new Command('serve')))
    .description('serve ZooKeeper, Consul, Eureka, DNS and Prometheus clients until Ctrl-C')
    .addOption(
      port('zookeeper', "serve a hub's znodes to ZooKeeper clients on this loopback port, usually 2181"),
    )
    .addOption(
      new Option(
        '--zookeeper-trust <whom>',
        'which local users may use that port; owner means this user and root (default: owner)',
      ).choices(['owner', 'everybody']),
    )
    .addOption(port('consul', "serve Consul's HTTP API on this port, usually 8500"))
    .addOption(port('eureka', "serve Eureka's HTTP API on this port, usually 8761"))
    .addOption(port('dns', 'serve DNS over UDP and TCP on this port, usually 8600'))
    .addOption(port('prometheus', "serve Prometheus's http_sd on this port"))
    .option(
      '--host <address>',
      `the address to listen on; if others can reach it, set ${TOKEN_VARIABLE} or --tokens`,
      '127.0.0.1',
    )
    .addOption(formatOption())
    .option('--datacenter <name>', 'the data centre name in Consul and DNS responses', 'dc1')
    .option(
      '--allow-checks <addresses>',
      'allowed health check targets: addresses, networks such as 10.1.0.0/16, private, loopback, or none (default: private, and loopback if --host is a loopback address)',
      list,
    )
    .option('--max-instances <number>', 'maximum number of instances (default: 20000)', wholeNumber(0))
    .option('--max-size <size>', 'maximum total size of all instances (default: 128MiB)', size)
    .option('--max-waiting <number>', 'maximum number of blocking queries (default: 10000)', wholeNumber(0))
    .option('--max-body-size <size>', 'maximum request body size (default: 512KiB)', size)
    .option(
      '--acl <list>',
      "the ACL for new znodes, such as 'auth::cdrwa' with --client-config (default: open to everybody)",
      parseAcl,
    )
    .option('--read-only', 'reject all client writes and disable health checks')
    .option('--json', 'print the addresses as one JSON object')
    .addHelpText(
      'after',
      `
Port 0 means any free port. Several of these processes can serve at once.
Without a token, every user of this machine may look up services, and only you may change them.
With ${TOKEN_VARIABLE}, every HTTP client needs a token. ${READ_TOKEN_VARIABLE} sets a read-only token.
ZooKeeper clients need no token. They get the permissions of the secret in the hub's URL.

Examples:
  $ conclave services serve --zookeeper 2181
  $ conclave services serve --consul 8500 --eureka 8761 --dns 8600
  $ conclave services serve --connect zk1:2181,zk2:2181,zk3:2181 --dns 8600 --read-only`,
    )
    .action(serve)
}

async function serve(values: ServeOptions, command: Command): Promise<void> {
  const signal = interruptSignal()
  const logger = verboseLogger(command)
  const options = { ...optionsOf(values), ...auditLogger(command) }
  const { checkRegistryOptions, serveRegistry } = await import('@conclave/registry')
  if (hasRegistry(values)) checkRegistryOptions(options)
  const { ZooKeeper } = await import('@conclave/host/connect/connect')
  const { AuthFailedError, hubOf } = await import('@conclave/client')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const connection = connectionOf(values)
  const { connect, ...others } = connection
  await checkZooKeeperValues(values, connect)
  await using zk = await explainConnecting(
    connection,
    ZooKeeper.connect(connect, { ...others, ...(values.acl && { acl: values.acl }), ...logger, signal }),
  )
  reportOutages(zk, signal)
  await using port = await serveZooKeeper(zk, values, options.logger)
  await using server = hasRegistry(values) ? await serveRegistry(zk, { ...options, signal }) : undefined
  tellEndpoints({ ...(port && { zookeeper: port.endpoint }), ...server?.endpoints }, values)
  if (server !== undefined) tellToken(server, values)
  // Without a session, this process would serve its last state for ever.
  const ended = new Promise<never>((_resolve, reject) =>
    zk.on('state', change => {
      if (change.state === 'closed' && change.reason === 'authFailed')
        reject(hubOf(zk)?.revocation ?? new AuthFailedError())
    }),
  )
  await Promise.race([aborted(signal), ended])
}

function hasRegistry({ consul, eureka, dns, prometheus }: ServeOptions): boolean {
  return (consul ?? eureka ?? dns ?? prometheus) !== undefined
}

function optionsOf(values: ServeOptions): RegistryOptions {
  const {
    consul,
    eureka,
    dns,
    prometheus,
    host,
    datacenter,
    allowChecks,
    maxInstances,
    maxWaiting,
    readOnly,
  } = values
  const hasHttp = (consul ?? eureka ?? prometheus) !== undefined
  if (!hasRegistry(values) && values.zookeeper === undefined)
    throw new UsageError('name a port with --zookeeper, --consul, --eureka, --dns or --prometheus')
  const tokens = tokensOfEnvironment()
  if (hasHttp && !isLoopback(host) && (tokens.read ?? tokens.write ?? values.tokens) === undefined)
    throw new UsageError(`others can reach ${host}, so set a token in ${TOKEN_VARIABLE}`)
  const limits = {
    allowChecks,
    maxInstances,
    maxBytes: values.maxSize,
    maxWaiting,
    maxBodyBytes: values.maxBodySize,
  }
  return {
    consul,
    eureka,
    dns,
    prometheus,
    host,
    basePath: values.path,
    format: values.format,
    datacenter,
    tokens,
    ...accessOf(values, tokens),
    readOnly,
    ...limits,
  }
}

/** An empty variable counts as unset. */
function tokensOfEnvironment(): NonNullable<RegistryOptions['tokens']> {
  return {
    read: process.env[READ_TOKEN_VARIABLE] || undefined,
    write: process.env[TOKEN_VARIABLE] || undefined,
  }
}

function tellEndpoints(endpoints: Partial<Record<Protocol, Endpoint>>, values: ServeOptions): void {
  const scheme = values.tlsCert === undefined ? 'http' : 'https'
  const addresses = (Object.entries(endpoints) as [Protocol, Endpoint][]).map(
    ([name, endpoint]) => [name, formatEndpoint(endpoint)] as const,
  )
  if (values.json) process.stdout.write(`${jsonLine({ endpoints: Object.fromEntries(addresses) })}\n`)
  else for (const [name, address] of addresses) say(PLACES[name](address, `${scheme}://${address}`, values))
}

/** Unless the owner needs it, the token goes only to a terminal, and so into no log. */
function tellToken(server: RegistryServer, { readOnly, consul, eureka, tokens }: ServeOptions): void {
  const { read, write } = tokensOfEnvironment()
  if (readOnly || (consul ?? eureka) === undefined || (read ?? write ?? tokens) !== undefined) return
  if (!server.admitsOwner) return say(`To change anything, clients need the token ${server.token}`)
  const way = process.stderr.isTTY ? server.token : `set it in ${TOKEN_VARIABLE}`
  say(`To change anything, other users of this machine need a token: ${way}`)
}
