// The secret files of a secure ensemble, in the folder of `conclave ensemble init`:
//
//     HOST/server.pem      the certificate and the key that the server shows to clients
//     HOST/ca.pem          the authority of its clients
//     HOST/quorum.pem      the certificate and the key that it shows to other servers
//     HOST/quorum-ca.pem   the authority of the other servers
//     client/              client.json with the password, client.pem, and ca.pem
//     authority/           the generated authorities with their keys. No host and no client gets them.

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { codeOf, UsageError } from '@conclave/core'
import { newAuth } from '../../password.ts'
import { connectStringOf, type EnsembleServer } from '../zoo-cfg.ts'
import { dayOf, endOf, type Authority } from './authority.ts'
import { createAuthority, DAY_MS, issue, toPem } from './certificates.ts'

/** @internal */
export const CLIENT_FOLDER = 'client'
/** @internal */
export const CLIENT_CONFIG = `${CLIENT_FOLDER}/client.json`
export const CLIENT_PEM = `${CLIENT_FOLDER}/client.pem`
const AUTHORITY_FOLDER = 'authority'
export const OWN_AUTHORITY = `${AUTHORITY_FOLDER}/ca-with-key.pem`
export const QUORUM_AUTHORITY = `${AUTHORITY_FOLDER}/quorum-ca-with-key.pem`

/** How to make certificates. @internal */
export interface Issuing {
  /** The user's authority for clients and the client port. Default: the generated one. */
  readonly authority?: Authority | undefined
  readonly days: number
  readonly nowMs: number
}

/** Files that are ready to be written. */
export interface Credentials {
  readonly folder: string
  /** The content of each file, by its path in `folder`. */
  readonly files: Readonly<Record<string, string>>
  /** The day on which the first certificate expires. */
  readonly lastDay: string
}

/** The signers and the holders of an ensemble's certificates. */
export interface Parties {
  readonly authority: Authority
  readonly quorumAuthority: Authority
  readonly hosts: readonly string[]
  readonly client: string
}

/** Makes all secrets of a new ensemble. Throws `UsageError` if they would replace others. @internal */
export function firstCredentials(
  folder: string,
  servers: readonly EnsembleServer[],
  issuing: Issuing,
): Credentials {
  const hosts = servers.map(({ host }) => host)
  for (const name of [CLIENT_FOLDER, AUTHORITY_FOLDER]) {
    if (hosts.some(host => host.toLowerCase() === name)) {
      throw new UsageError(
        `the folder '${name}' is for credentials: use another name of that host in --hosts`,
      )
    }
    if (existsSync(join(folder, name))) {
      throw new UsageError(`${join(folder, name)} exists: remove it, or name another folder with --out`)
    }
  }
  // A client's subject is an identity in access lists. So ensembles that share an authority must not share the subject.
  const name = `conclave-${randomBytes(8).toString('hex')}`
  const authority = issuing.authority ?? createAuthority(`${name} authority`, issuing.nowMs)
  const quorumAuthority = createAuthority(`${name} quorum authority`, issuing.nowMs)
  const parties = { authority, quorumAuthority, hosts, client: name }
  const { files, lastDay } = issueAll(folder, parties, issuing)
  const tls = { ca: 'ca.pem', cert: 'client.pem', key: 'client.pem' }
  const config = { connect: connectStringOf(servers), auth: newAuth(), tls }
  return {
    folder,
    lastDay,
    files: {
      [QUORUM_AUTHORITY]: toPem(quorumAuthority.chain, quorumAuthority.key),
      ...(issuing.authority === undefined ? { [OWN_AUTHORITY]: toPem(authority.chain, authority.key) } : {}),
      ...trustFiles(authority, hosts),
      ...files,
      [CLIENT_CONFIG]: `${JSON.stringify(config, undefined, 2)}\n`,
    },
  }
}

/** Makes new keys and certificates for all hosts and the client. */
export function issueAll(folder: string, parties: Parties, { days, nowMs }: Issuing): Credentials {
  const { authority, quorumAuthority, hosts, client } = parties
  const period = { nowMs, endMs: Math.min(nowMs + days * DAY_MS, endOf(authority), endOf(quorumAuthority)) }
  const files = { [CLIENT_PEM]: issue(authority, { client }, period) }
  const ofHosts = hosts.flatMap(host => [
    [`${host}/server.pem`, issue(authority, { host }, period)] as const,
    [`${host}/quorum.pem`, issue(quorumAuthority, { host }, period)] as const,
    [`${host}/quorum-ca.pem`, toPem(quorumAuthority.chain)] as const,
  ])
  return { folder, files: { ...files, ...Object.fromEntries(ofHosts) }, lastDay: dayOf(period.endMs) }
}

/** Node.js needs the chain up to the root. Java does not, so servers need not trust everything that the root has signed. */
export function trustFiles({ chain }: Authority, hosts: readonly string[]): Record<string, string> {
  return {
    [`${CLIENT_FOLDER}/ca.pem`]: toPem(chain),
    ...Object.fromEntries(hosts.map(host => [`${host}/ca.pem`, toPem([chain[0]])])),
  }
}

/** Only the owner can read the files. Each file is replaced at once, because clients may be reading it. @internal */
export function writeCredentials({ folder, files }: Pick<Credentials, 'folder' | 'files'>): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(folder, name)
    // With a shared name, one command could publish the unfinished draft of another.
    const draft = `${path}.${randomBytes(8).toString('hex')}.new`
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      writeFileSync(draft, text, { mode: 0o600, flag: 'wx', flush: true })
      renameSync(draft, path)
    } catch (error) {
      if (existsSync(draft)) rmSync(draft)
      throw new UsageError(`cannot write ${path} (${codeOf(error)})`, error)
    }
  }
}
