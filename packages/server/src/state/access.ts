import { createHash } from 'node:crypto'
import { BlockList, isIP } from 'node:net'
import { ErrorCode, Permission, type Acl } from '@conclave/protocol'
import { MAX_ACL_ENTRIES, type Requester } from '../limits.ts'

/** An authenticated identity of a client. */
export interface Identity {
  readonly scheme: string
  readonly id: string
}

/** The schemes that access lists may use, each with a check of its ids. */
const SCHEMES: ReadonlyMap<string, (id: string) => boolean> = new Map([
  ['digest', (id: string) => /^[^:]*:[^:]+:*$/.test(id)],
  ['ip', (id: string) => parseNetwork(id) !== undefined],
  ['sasl', isPrincipal],
  ['x509', (id: string) => id.length > 0],
])

export const AUTHENTICATION_SCHEMES: ReadonlySet<string> = new Set(SCHEMES.keys())

/** Schemes that identify a user. `ip` only identifies an address, so it cannot stand for `auth` in an access list. */
const AUTHENTICATING: ReadonlySet<string> = new Set(['digest', 'sasl', 'x509'])

/** Whether the access list grants one of the permissions (bits of `Permission`) to one of the identities. */
export function isAllowed(acl: readonly Acl[], perms: number, identities: readonly Identity[]): boolean {
  const first = acl[0]
  if (first === undefined) return true
  // Fast path: nearly every znode is open to everybody.
  if (first.scheme === 'world' && (first.perms & perms) !== 0) return true
  return (grantsOf(acl).permissionsOf(identities) & perms) !== 0
}

/** An access list, prepared for fast checks. */
class Grants {
  #world = 0
  /** Permissions by `scheme:id`, for schemes whose ids must match exactly. */
  readonly #exact = new Map<string, number>()
  /** Networks, grouped by address family and permissions. */
  readonly #networks = new Map<string, { family: string; perms: number; list: BlockList }>()
  #latest: readonly Identity[] | undefined
  #latestPermissions = 0

  constructor(acl: readonly Acl[]) {
    for (const { scheme, id, perms } of acl) {
      if (scheme === 'world') this.#world |= id === 'anyone' ? perms : 0
      else if (scheme === 'ip') this.#addNetwork(id, perms)
      else {
        const key = `${scheme}:${id}`
        this.#exact.set(key, (this.#exact.get(key) ?? 0) | perms)
      }
    }
  }

  #addNetwork(id: string, perms: number): void {
    const network = parseNetwork(id)
    if (network === undefined) return
    const { family, host, bits } = network
    const key = `${family} ${perms}`
    let group = this.#networks.get(key)
    if (group === undefined) this.#networks.set(key, (group = { family, perms, list: new BlockList() }))
    group.list.addSubnet(host, bits, family)
  }

  /**
   * A connection gets a new array when its identities change, so the result is cached by the array's
   * identity.
   */
  permissionsOf(identities: readonly Identity[]): number {
    if (identities === this.#latest) return this.#latestPermissions
    let perms = this.#world
    for (const identity of identities) perms |= this.#permissionsOfOne(identity)
    this.#latest = identities
    this.#latestPermissions = perms
    return perms
  }

  #permissionsOfOne({ scheme, id }: Identity): number {
    if (scheme === 'super') return Permission.all
    if (scheme === 'ip') return this.#permissionsOfAddress(id)
    // Apache's server lets the SASL user `super` match every entry of the scheme.
    if (scheme === 'sasl' && id === 'super') return this.#permissionsOfScheme('sasl:')
    return this.#exact.get(`${scheme}:${id}`) ?? 0
  }

  #permissionsOfAddress(address: string): number {
    let perms = 0
    const family = FAMILIES[isIP(address)]
    for (const group of this.#networks.values()) {
      // Check the family first: a `BlockList` also matches IPv4 addresses against IPv6 networks.
      if (group.family === family && group.list.check(address, family)) perms |= group.perms
    }
    return perms
  }

  #permissionsOfScheme(prefix: string): number {
    let all = 0
    for (const [key, perms] of this.#exact) if (key.startsWith(prefix)) all |= perms
    return all
  }
}

/** The tree interns access lists, so this cache stays small. */
const prepared = new WeakMap<readonly Acl[], Grants>()

function grantsOf(acl: readonly Acl[]): Grants {
  let grants = prepared.get(acl)
  if (grants === undefined) prepared.set(acl, (grants = new Grants(acl)))
  return grants
}

/**
 * Converts the access list that a client sent to the one to store: without duplicates, and with `auth`
 * replaced by the client's identities. Returns `invalidAcl` if the list is empty or too long, or contains an
 * unknown scheme or a bad id.
 */
export function resolveAcl(
  acl: readonly Acl[],
  identities: readonly Identity[],
  requester?: Requester,
): readonly Acl[] | typeof ErrorCode.invalidAcl {
  const only = acl[0]
  if (acl.length === 1 && only?.scheme === 'world' && only.id === 'anyone') return acl
  if (acl.length > MAX_ACL_ENTRIES) {
    requester?.logRefusal(`an access list may have ${MAX_ACL_ENTRIES} entries`)
    return ErrorCode.invalidAcl
  }
  const resolved: Acl[] = []
  for (const entry of withoutRepetitions(acl)) {
    if (entry.scheme === 'world' && entry.id === 'anyone') resolved.push(entry)
    else if (entry.scheme === 'auth') {
      const proven = identities.filter(({ scheme }) => AUTHENTICATING.has(scheme))
      if (proven.length === 0) return ErrorCode.invalidAcl
      for (const { scheme, id } of proven) resolved.push({ perms: entry.perms, scheme, id })
    } else if (SCHEMES.get(entry.scheme)?.(entry.id) === true) resolved.push(entry)
    else return ErrorCode.invalidAcl
  }
  return resolved.length === 0 ? ErrorCode.invalidAcl : resolved
}

function withoutRepetitions(acl: readonly Acl[]): Iterable<Acl> {
  return acl.length === 1 ? acl : new Map(acl.map(entry => [keyOf(entry), entry])).values()
}

function keyOf({ perms, scheme, id }: Acl): string {
  return `${perms} ${scheme} ${id}`
}

/** Returns `user:base64(sha1(user:password))`, the form in which access lists contain passwords. */
export function passwordDigest(userAndPassword: string): string {
  const user = userAndPassword.split(':', 1)[0]!
  return `${user}:${createHash('sha1').update(userAndPassword).digest('base64')}`
}

/** Accepts the forms of Kerberos: `name`, `name@REALM` and `name/host@REALM`. */
function isPrincipal(id: string): boolean {
  return /^(?:[^@]+|[^/@]*(?:\/[^/@]*)?@[^/@]*)$/.test(id)
}

/** Address families by the result of `isIP`. */
const FAMILIES: Readonly<Record<number, 'ipv4' | 'ipv6'>> = { 4: 'ipv4', 6: 'ipv6' }

function parseNetwork(
  expression: string,
): { host: string; bits: number; family: 'ipv4' | 'ipv6' } | undefined {
  const [host = '', width, ...rest] = expression.split('/')
  const family = FAMILIES[isIP(host)]
  if (family === undefined || rest.length > 0) return undefined
  const most = family === 'ipv4' ? 32 : 128
  const bits = width === undefined ? most : Number(width)
  return /^\d*$/.test(width ?? '') && width !== '' && bits <= most ? { host, bits, family } : undefined
}
