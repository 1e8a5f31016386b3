import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '@conclave/core'
import { certificatesIn, isIssuedBy, parseAuthority, type Authority, type PemFile } from './authority.ts'
import {
  CLIENT_PEM,
  issueAll,
  OWN_AUTHORITY,
  QUORUM_AUTHORITY,
  trustFiles,
  type Issuing,
} from './credentials.ts'

/**
 * A change of the authority takes three renewals, so that old and new files always work together:
 *
 * 1. `trust`: everybody learns of the new authority. The certificates stay.
 * 2. `switch`: the new authority signs the certificates. Everybody still trusts the old one.
 * 3. `renew`: the usual step. It leaves only the present authority in the `ca.pem` files.
 */
export type RenewalStep = 'trust' | 'switch' | 'renew'

export interface Renewal {
  readonly step: RenewalStep
  readonly folder: string
  readonly hosts: readonly string[]
  readonly files: Readonly<Record<string, string>>
  /** The day on which the new certificates expire. Absent if the step makes none. */
  readonly lastDay?: string
}

/** Makes the next files for the folder of a secure ensemble. Writes nothing. Throws `UsageError`. @internal */
export function planRenewal(folder: string, issuing: Issuing, readPem: (path: string) => string): Renewal {
  const read = (name: string): PemFile => ({ path: join(folder, name), text: readPem(join(folder, name)) })
  const readAuthority = (name: string): Authority =>
    parseAuthority({ cert: read(name), key: read(name) }, issuing.nowMs)
  if (!existsSync(join(folder, QUORUM_AUTHORITY))) {
    throw new UsageError(
      `${folder} has no ${QUORUM_AUTHORITY}: name the folder of 'conclave ensemble init --secure'`,
    )
  }
  const hosts = readdirSync(folder)
    .filter(name => existsSync(join(folder, name, 'myid')))
    .sort()
  if (hosts.length === 0) throw new UsageError(`${folder} has no folder of a host`)
  const [client] = certificatesIn(read(CLIENT_PEM))
  const present = [client, ...hosts.map(host => certificatesIn(read(`${host}/server.pem`))[0])]
  const isSigner = ({ chain }: Authority): boolean => present.every(each => isIssuedBy(each, chain[0]))
  const authority =
    issuing.authority ?? (existsSync(join(folder, OWN_AUTHORITY)) ? readAuthority(OWN_AUTHORITY) : undefined)
  if (authority === undefined || (issuing.authority === undefined && !isSigner(authority))) {
    throw new UsageError(
      `your own authority has signed the certificates in ${folder}: name it with --ca-cert and --ca-key`,
    )
  }
  const trust = trustFiles(authority, hosts)
  const unaware = Object.keys(trust).filter(
    name => !certificatesIn(read(name)).some(({ raw }) => raw.equals(authority.chain[0].raw)),
  )
  if (unaware.length > 0) {
    const files = Object.fromEntries(
      unaware.map(name => [name, `${read(name).text.trimEnd()}\n${trust[name]}`]),
    )
    return { step: 'trust', folder, hosts, files }
  }
  const name = /^CN=(.*)$/m.exec(client.subject)?.[1]
  if (name === undefined)
    throw new UsageError(`the certificate in ${join(folder, CLIENT_PEM)} has no common name`)
  const parties = { authority, quorumAuthority: readAuthority(QUORUM_AUTHORITY), hosts, client: name }
  const { files, lastDay } = issueAll(folder, parties, issuing)
  return isSigner(authority)
    ? { step: 'renew', folder, hosts, files: { ...files, ...trust }, lastDay }
    : { step: 'switch', folder, hosts, files, lastDay }
}
