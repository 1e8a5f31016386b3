import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { codeOf, UsageError } from '@conclave/core'
import type { ClientConfig } from '@conclave/host/base/client-config'
import { readPemFile } from '@conclave/host/base/text-file'

/** The certificates whose expiry the gateway reports: that of its client, and the files of `--certificates`. */
export function watchedCertificates(
  { tls }: Pick<ClientConfig, 'tls'>,
  folder: string | undefined,
): Record<string, () => string> {
  const client = (): string => String((typeof tls === 'function' ? tls() : tls)?.cert ?? '')
  return { ...(client() !== '' && { client }), ...(folder !== undefined && certificatesIn(resolve(folder))) }
}

function certificatesIn(folder: string): Record<string, () => string> {
  const names = namesIn(folder).filter(
    name => /\.(crt|pem)$/i.test(name) && readPemFile(join(folder, name)).includes('BEGIN CERTIFICATE'),
  )
  if (names.length === 0)
    throw new UsageError(`--certificates: no .crt or .pem file in ${folder} has a PEM certificate`)
  return Object.fromEntries(names.map(name => [name, () => readPemFile(join(folder, name))]))
}

function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder)
  } catch (error) {
    throw new UsageError(`--certificates: the folder ${folder} cannot be read (${codeOf(error)})`, error)
  }
}
