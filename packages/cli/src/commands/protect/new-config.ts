import { writeFileSync } from 'node:fs'
import { codeOf, UsageError } from '@conclave/core'
import { newAuth } from '@conclave/launcher'
import { readClientConfigFile } from '@conclave/host/base/client-config'
import { connectionOf, type ConnectionValues } from '../../input/connection-options.ts'

/** Writes a private file for `--client-config`: the present connection, with a random password. It works from any folder. */
export async function writeConfigWithPassword(path: string, values: ConnectionValues): Promise<void> {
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
