import { randomBytes } from 'node:crypto'
import { clusterNames } from '@conclave/cluster'
import { isLoopback } from '@conclave/core'
import { Command, Option } from 'commander'
import { accessOf, addAccessOptions, auditLogger, type AccessValues } from '../../input/access-options.ts'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import {
  READ_TOKEN_VARIABLE,
  tellDashboard,
  TOKEN_VARIABLE,
  tokensOfEnvironment,
} from '../../connecting/dashboard-access.ts'
import { checkClusterExists } from '../../connecting/existing-cluster.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { clusterOption, verboseLogger } from '../../input/options.ts'
import { wholeNumber } from '../../input/quantities.ts'
import { watchedCertificates } from './certificates.ts'

interface DashboardOptions extends ConnectionValues, AccessValues {
  readonly cluster: string
  readonly host: string
  readonly port: number
  readonly readOnly?: true
  readonly certificates?: string
}

/** `conclave dashboard`: a web page and an HTTP API for a cluster. */
export function dashboardCommand(): Command {
  return addAccessOptions(addConnectionOptions(new Command('dashboard')))
    .description('serve the web dashboard and HTTP API until Ctrl-C')
    .addOption(clusterOption())
    .addOption(
      new Option(
        '--host <address>',
        `the address to listen on; remote clients need the printed token, or the one in ${TOKEN_VARIABLE}`,
      ).default('127.0.0.1'),
    )
    .addOption(
      new Option('-p, --port <number>', 'the port to listen on; 0 picks a free port')
        .default(0)
        .argParser(wholeNumber(0, 65_535)),
    )
    .option('--read-only', 'reject all changes, even from clients with a token')
    .addOption(
      new Option(
        '--certificates <folder>',
        'also export expiry metrics for the .crt and .pem files in this folder',
      ).env('CONCLAVE_CERTIFICATES'),
    )
    .addHelpText(
      'after',
      `
On the loopback address, you don't need a token unless you set one. Other users always do.
${READ_TOKEN_VARIABLE} sets a second, read-only token.

Examples:
  $ conclave dashboard --connect zk1:2181,zk2:2181 --cluster words
  $ conclave dashboard --connect kafka-zk:2181 --read-only
  $ conclave dashboard --host 0.0.0.0 --port 7400 --tokens tokens.json --tls-cert cert.pem --tls-key key.pem`,
    )
    .action(dashboard)
}

async function dashboard(options: DashboardOptions, command: Command): Promise<void> {
  const signal = interruptSignal()
  const { host, port, readOnly } = options
  const { read, write: given } = tokensOfEnvironment()
  const access = accessOf(options, { read, write: given })
  const { connectCluster } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const { startGateway } = await import('@conclave/host/connect/gateway')
  const { historyOf } = await import('../../connecting/folder-history.ts')
  const logger = verboseLogger(command)
  const connection = connectionOf(options)
  const certificates = watchedCertificates(connection, options.certificates)
  const history = historyOf(connection.connect, signal)
  const connecting = connectCluster({
    ...connection,
    cluster: options.cluster,
    lead: false,
    ...logger,
    signal,
  })
  await using cluster = await explainConnecting(connection, connecting)
  const isChosen = command.getOptionValueSource('cluster') !== 'default'
  // The servers may belong to other software, such as Kafka.
  const hasClusters = isChosen || (await clusterNames(cluster.zk)).length > 0
  if (hasClusters) await checkClusterExists(cluster.zk, options.cluster)
  const isForOwner = isLoopback(host) && read === undefined
  const hasFile = access.tokensFile !== undefined
  const write = given ?? (isForOwner || hasFile ? undefined : randomBytes(24).toString('base64url'))
  await using gateway = await startGateway(cluster, {
    host,
    port,
    tokens: { read, write },
    readOnly,
    history,
    certificates,
    ...access,
    ...auditLogger(command),
  })
  tellDashboard(gateway, hasClusters ? '' : '#znodes', hasFile)
  await aborted(signal)
}
