import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { isHubUrl } from '@conclave/client'
import { codeOf, forShell, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { newAuth } from '@conclave/launcher'
import { readClientConfigFile } from '@conclave/host/base/client-config'
import { connectForCommand, withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { say } from '../../terminal/output.ts'

interface ProtectValues extends ClusterValues {
  readonly out?: string
}

/** `conclave protect`: gives an open cluster a password. */
export function protectCommand(): Command {
  return addConnectionOptions(new Command('protect'))
    .description('add a password to an unprotected cluster, keeping its tasks')
    .addOption(clusterOption())
    .option(
      '--out <file>',
      'generate a password, and write it to this new file for --client-config (default: use the credentials in --client-config)',
    )
    .addHelpText(
      'after',
      `
Nodes finish their running tasks and exit. Start them again with the credentials.

Examples:
  $ conclave protect --connect zk1:2181,zk2:2181 --cluster shop --out client.json
  $ conclave protect --cluster shop --client-config ensemble/client/client.json`,
    )
    .action(protect)
}

async function protect(values: ProtectValues, command: Command): Promise<void> {
  if (isHubUrl(connectionOf(values).connect))
    throw new UsageError("the secrets of a hub protect its cluster already: see 'conclave hub secrets'")
  checkCredentials(values)
  const { cluster: name, out } = values
  const { protectCluster } = await import('@conclave/cluster')
  await withCluster(values, command, async (_, signal) => {
    // The password is on the disk before it locks anybody out.
    if (out !== undefined) await writeConfigWithPassword(out, values)
    const clientConfig = out ?? values.clientConfig!
    await using cluster = await connectForCommand({ ...values, clientConfig }, command, signal)
    if (await protectCluster(cluster.zk, name, signal)) {
      say(
        `Cluster ${name} is protected. Start its nodes and producers with --client-config ${forShell(clientConfig)}`,
      )
    } else {
      if (out !== undefined) rmSync(out)
      say(`Cluster ${name} is protected already.`)
    }
  })
}

function checkCredentials(values: ProtectValues): void {
  const { out, clientConfig } = values
  const { auth = [], sasl } = connectionOf(values)
  const hasCredentials = auth.length > 0 || sasl !== undefined
  if (out === undefined) {
    if (hasCredentials) return
    throw new UsageError(
      'name a file for a new password with --out, or a file with auth or sasl with --client-config',
    )
  }
  if (hasCredentials) throw new UsageError(`${clientConfig} has credentials: leave out --out to use them`)
  if (existsSync(resolve(out))) {
    throw new UsageError(`${out} exists: name another file, or use its credentials with --client-config`)
  }
}

/** Writes a private file for `--client-config`: the present connection, with a random password. It works from any folder. */
async function writeConfigWithPassword(path: string, values: ConnectionValues): Promise<void> {
  const { resolveTarget } = await import('@conclave/host/connect/connect')
  const { EmbeddedEngine } = await import('@conclave/launcher')
  const { connect, sessionTimeoutMs } = connectionOf(values)
  const target = resolveTarget(connect)
  const config = {
    connect: target instanceof EmbeddedEngine ? `embedded:${target.folder}` : connect,
    sessionTimeoutMs,
    auth: newAuth(),
    tls: values.clientConfig === undefined ? undefined : readClientConfigFile(values.clientConfig).tls,
  }
  try {
    writeFileSync(path, `${JSON.stringify(config, undefined, 2)}\n`, { mode: 0o600, flag: 'wx', flush: true })
  } catch (error) {
    throw new UsageError(`cannot write ${path} (${codeOf(error)}): name another file with --out`, error)
  }
}
