import { isIP } from 'node:net'
import { singlePortOf, type CatalogInstance } from '@conclave/discovery'
import { encode, type Answer } from 'dns-packet'
import { consulExtrasOf } from '../consul/services/consul-extras.ts'
import { addressName, isHostName, NAME_SERVER, ZONE } from './dns-names.ts'

export const HEADER_BYTES = 12
/** The type, class, time to live and length that precede a record's data. */
export const FIXED_BYTES = 10
/** The priority, weight and port that precede the target of an SRV record. */
const SRV_NUMBERS_BYTES = 6

/** A record without its name, which the response writes as a pointer. */
export interface DnsRecord {
  readonly bytes: Buffer
  /** For SRV and NS, the address record of the target, and the place of the target's name in `bytes`. */
  readonly glue?: Buffer | undefined
  readonly targetAt?: number
  /** For CNAME and SRV, a target that is a host name. */
  readonly host?: string | undefined
}

/** The records of some instances, by type. All have a time to live of 0, so that no resolver keeps a dead instance. */
export type RecordSet = Readonly<Record<'A' | 'AAAA' | 'CNAME' | 'SRV', readonly DnsRecord[]>>

/** Leaves out instances whose address is neither an IP address nor a host name. */
export function recordsOf(instances: readonly CatalogInstance[], datacenter: string): RecordSet {
  const set: Record<keyof RecordSet, DnsRecord[]> = { A: [], AAAA: [], CNAME: [], SRV: [] }
  const hosts = new Map<string, Buffer>()
  const endpoints = new Set<string>()
  for (const instance of instances) {
    const host = hostOf(instance.address)
    if (host === undefined) continue
    const { address, type } = host
    const bytes = hosts.get(address) ?? withoutName({ name: '.', type, data: address })
    const hostName = type === 'CNAME' ? address : undefined
    if (!hosts.has(address)) set[type].push({ bytes, host: hostName })
    hosts.set(address, bytes)
    const port = singlePortOf(instance)
    if (endpoints.has(`${address} ${port}`)) continue
    endpoints.add(`${address} ${port}`)
    const glue = type === 'CNAME' ? undefined : bytes
    const target = glue === undefined ? address : addressName(glue.subarray(FIXED_BYTES), datacenter)
    set.SRV.push({
      bytes: withoutName({
        name: '.',
        type: 'SRV',
        data: { priority: 1, weight: weightOf(instance), port, target },
      }),
      glue,
      host: hostName,
      targetAt: FIXED_BYTES + SRV_NUMBERS_BYTES,
    })
  }
  return set
}

function weightOf(instance: CatalogInstance): number {
  const whileWarning = instance.health === 'warning' ? consulExtrasOf(instance)?.warningWeight : undefined
  return Math.min(65_535, Math.ceil(whileWarning ?? instance.weight))
}

function hostOf(text: string): { address: string; type: 'A' | 'AAAA' | 'CNAME' } | undefined {
  // The zone of an IPv6 address means nothing to another host.
  const address = text.replace(/%.*/, '')
  const type = isIP(address) === 4 ? 'A' : isIP(address) === 6 ? 'AAAA' : 'CNAME'
  return type === 'CNAME' && !isHostName(address) ? undefined : { address, type }
}

/** The one record of an IP address or a host name. */
export function hostRecords(text: string): RecordSet {
  const host = hostOf(text)
  const own = host && {
    [host.type]: [
      {
        bytes: withoutName({ name: '.', type: host.type, data: host.address }),
        host: host.type === 'CNAME' ? host.address : undefined,
      },
    ],
  }
  return { A: [], AAAA: [], CNAME: [], SRV: [], ...own }
}

/** The one record of a name below `addr`. */
export function addressRecords(bytes: Buffer): RecordSet {
  return hostRecords(
    bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:'),
  )
}

/** The zone's NS record, with the address at which the client has reached this server. */
export function nameServerRecord(local: string): DnsRecord {
  const { A, AAAA } = hostRecords(local)
  return {
    bytes: withoutName({ name: '.', type: 'NS', data: NAME_SERVER }),
    glue: [...A, ...AAAA][0]?.bytes,
    targetAt: FIXED_BYTES,
  }
}

/** The whole record, with its name. Its minimum of 0 forbids caching of negative answers. */
export const SOA: Buffer = encodeRecord({
  name: ZONE,
  type: 'SOA',
  data: {
    mname: NAME_SERVER,
    rname: `hostmaster.${ZONE}`,
    serial: 1,
    refresh: 3_600,
    retry: 600,
    expire: 86_400,
    minimum: 0,
  },
})

export function encodeRecord(record: Answer): Buffer {
  return encode({ answers: [record] }).subarray(HEADER_BYTES)
}

/** The root's name takes one byte. The copy keeps a cached record from holding on to a pooled buffer. */
function withoutName(record: Answer): Buffer {
  return Buffer.from(Uint8Array.from(encodeRecord(record).subarray(1)).buffer)
}
