import { nodeClock, UsageError } from '@conclave/core'
import { Option, type Command } from 'commander'
import type { Issuing } from '@conclave/launcher/certificates'
import { readPemFile } from '@conclave/host/base/text-file'
import { wholeNumber } from '../../input/quantities.ts'

const DEFAULT_DAYS = 730
const MAX_DAYS = 3_650

/** The options of the commands that make certificates. */
export interface CertificateValues {
  readonly caCert?: string
  readonly caKey?: string
  readonly days?: number
}

export function addCertificateOptions(command: Command): Command {
  return command
    .option(
      '--ca-cert <file>',
      'your own CA certificate, with its chain up to the root (default: generate a CA)',
    )
    .option('--ca-key <file>', "the CA's private key; set CONCLAVE_CA_PASSPHRASE if it is encrypted")
    .addOption(
      new Option(
        '--days <number>',
        `how long the certificates are valid (default: ${DEFAULT_DAYS})`,
      ).argParser(wholeNumber(1, MAX_DAYS)),
    )
}

/** Reads the user's authority. Throws `UsageError`. */
export async function issuingOf({ caCert, caKey, days = DEFAULT_DAYS }: CertificateValues): Promise<Issuing> {
  const nowMs = nodeClock.wallMs()
  if (caCert === undefined && caKey === undefined) return { days, nowMs }
  if (caCert === undefined || caKey === undefined) {
    throw new UsageError(
      '--ca-cert and --ca-key belong together: name the certificate and the key of the authority',
    )
  }
  const { parseAuthority } = await import('@conclave/launcher/certificates')
  const cert = { path: caCert, text: readPemFile(caCert) }
  const key = { path: caKey, text: readPemFile(caKey) }
  const passphrase = process.env['CONCLAVE_CA_PASSPHRASE']
  return { authority: parseAuthority({ cert, key, passphrase }, nowMs), days, nowMs }
}
