import { AccessControl, UsageError, type Logger, type TlsFiles, type Tokens } from '@conclave/core'
import type { Command } from 'commander'
import { warningLogger } from '@conclave/host/local-cluster/node-log'
import { verboseLogger } from './options.ts'

export interface AccessValues {
  readonly tokens?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
}

interface Access {
  readonly tokensFile: string | undefined
  readonly tls: TlsFiles | undefined
}

/** Adds the options of the commands that serve HTTP. */
export function addAccessOptions(command: Command): Command {
  return command
    .option('--tokens <file>', "accept the tokens in this file; changes by 'conclave tokens' need no restart")
    .option('--tls-cert <file>', 'serve HTTPS with this PEM certificate chain; renewed files need no restart')
    .option('--tls-key <file>', 'the private key for --tls-cert')
}

/** Reads the files once, so that a mistake ends the command before it connects. Throws `UsageError`. */
export function accessOf(
  { tokens: tokensFile, tlsCert: certFile, tlsKey: keyFile }: AccessValues,
  tokens: Tokens,
): Access {
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new UsageError('TLS needs both --tls-cert and --tls-key')
  const access = { tokensFile, tls: certFile === undefined ? undefined : { certFile, keyFile: keyFile! } }
  new AccessControl({ ...access, tokens }).close()
  return access
}

/** Audit lines and warnings appear also without `--verbose`. */
export function auditLogger(
  command: Command,
  style: { readonly showsTimes?: boolean } = {},
): { readonly logger: Logger } {
  return { logger: verboseLogger(command).logger ?? warningLogger(style) }
}
