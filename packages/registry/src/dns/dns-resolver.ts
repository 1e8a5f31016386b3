import type { CatalogService, ServiceCatalog } from '@conclave/discovery'
import type { OptAnswer } from 'dns-packet'
import { parseName, type DnsName } from './dns-names.ts'
import { QueryParser, type DnsQuery } from './dns-query.ts'
import {
  addressRecords,
  encodeRecord,
  HEADER_BYTES,
  hostRecords,
  nameServerRecord,
  recordsOf,
  SOA,
  type DnsRecord,
  type RecordSet,
} from './dns-records.ts'
import { RCODE, writeResponse, type DnsResult } from './dns-response.ts'
import { DnsTree } from './dns-tree.ts'

const PLAIN_UDP_BYTES = 512
/** HAProxy reads only UDP, and accepts up to this size. */
const MAX_UDP_BYTES = 8_192
const MAX_TCP_BYTES = 65_535
/** The longest chain of CNAME records in one answer. */
const MAX_ALIASES = 8

const OPT = optRecord({})
const BAD_VERSION = optRecord({ extendedRcode: 1 })
/** The extended error "Stale Answer" of RFC 8914. */
const STALE = optRecord({ options: [{ code: 15, data: Buffer.from('\0\x03no ZooKeeper quorum') }] as never })

const NO_SUCH_NAME: DnsResult = { rcode: RCODE.noSuchName, authority: SOA }
const NO_DATA: DnsResult = { rcode: RCODE.noError, authority: SOA }

/** Answers DNS queries from the catalogue. It never asks another server. */
export class DnsResolver {
  readonly #catalog: ServiceCatalog
  readonly #datacenter: string
  readonly #parser: QueryParser
  readonly #tree: DnsTree
  readonly #random: () => number
  /** By tag. Only tags of healthy instances are cached, so queries cannot make it grow. */
  readonly #cache = new WeakMap<CatalogService, Map<string | undefined, RecordSet>>()

  constructor(catalog: ServiceCatalog, datacenter: string, random: () => number) {
    this.#catalog = catalog
    this.#datacenter = datacenter
    this.#parser = new QueryParser(datacenter)
    this.#tree = new DnsTree(catalog)
    this.#random = random
  }

  /**
   * `local` is the address at which the query has arrived. Returns `undefined` for what is no query, because answering a
   * response could start an endless exchange.
   */
  respond(query: Buffer, transport: 'udp' | 'tcp', local: string): Buffer | undefined {
    if (query.length < HEADER_BYTES || query[2]! & 0x80) return undefined
    const isStandard = (query[2]! & 0x78) === 0
    const parsed = isStandard ? this.#parser.parse(query) : undefined
    if (parsed === undefined) {
      const rcode = isStandard ? RCODE.formatError : RCODE.notImplemented
      return writeResponse(
        { query, questionEnd: HEADER_BYTES, maxBytes: PLAIN_UDP_BYTES },
        { rcode },
        this.#random,
      )
    }
    const { edns, questionEnd } = parsed
    const udpBytes = Math.min(MAX_UDP_BYTES, Math.max(PLAIN_UDP_BYTES, edns?.udpBytes ?? 0))
    const opt = edns && (edns.version !== 0 ? BAD_VERSION : this.#catalog.isStale ? STALE : OPT)
    const frame = { query, questionEnd, maxBytes: transport === 'tcp' ? MAX_TCP_BYTES : udpBytes, opt }
    return writeResponse(
      frame,
      opt === BAD_VERSION ? { rcode: RCODE.noError } : this.#answer(parsed, local),
      this.#random,
    )
  }

  #answer({ name, type }: DnsQuery, local: string): DnsResult {
    if (name.kind === 'foreign') return { rcode: RCODE.refused }
    if (name.kind === 'unsupported' || type === 'AXFR' || type === 'IXFR')
      return { rcode: RCODE.notImplemented }
    if (name.kind === 'zone' && type === 'SOA') return { rcode: RCODE.noError, answer: SOA }
    if (name.kind === 'zone' && type === 'NS')
      return { rcode: RCODE.noError, records: [nameServerRecord(local)] }
    if (name.kind === 'zone' || name.kind === 'empty') return NO_DATA
    const set = this.#recordsAt(name, local)
    if (set === undefined) return this.#tree.hasNamesBelow(name) ? NO_DATA : NO_SUCH_NAME
    const records = this.#ofType(set, type)
    if (records.length === 0) return NO_DATA
    if (type === 'SRV')
      return { rcode: RCODE.noError, records: records.map(record => this.#withGlue(record, local)) }
    return type === 'CNAME' ? { rcode: RCODE.noError, records } : this.#followAliases(records, type, local)
  }

  /** The resolver of the C library does not ask again for the target of an alias. */
  #followAliases(first: DnsRecord[], type: string, local: string): DnsResult {
    const aliases: DnsRecord[] = []
    let records = first
    while (records[0]?.host !== undefined) {
      const [alias, host] = [records[0], records[0].host]
      if (aliases.length === MAX_ALIASES || aliases.some(earlier => earlier.host === host))
        return { rcode: RCODE.noError, aliases }
      aliases.push(alias)
      const set = this.#recordsOfHost(host, local)
      records = set === undefined ? [] : this.#ofType(set, type)
    }
    return { rcode: RCODE.noError, aliases, records }
  }

  /** Adds an address to an SRV record whose target is a name of this zone. */
  #withGlue(record: DnsRecord, local: string): DnsRecord {
    const set = record.host === undefined ? undefined : this.#recordsOfHost(record.host, local)
    if (set === undefined) return record
    const addresses = set.A.length > 0 ? set.A : set.AAAA
    return { ...record, glue: addresses[Math.floor(this.#random() * addresses.length)]?.bytes }
  }

  #recordsOfHost(host: string, local: string): RecordSet | undefined {
    return this.#recordsAt(parseName(host.replace(/\.$/, ''), this.#datacenter), local)
  }

  #recordsAt(name: DnsName, local: string): RecordSet | undefined {
    if (name.kind === 'server') return hostRecords(local)
    if (name.kind === 'address') return addressRecords(name.bytes)
    if (name.kind === 'node') return this.#tree.hasNode(name.name) ? hostRecords(name.name) : undefined
    if (name.kind === 'srv') return this.#healthy(name.name, name.tag)
    if (name.kind !== 'service') return undefined
    const { prefix } = name
    const whole = this.#healthy(prefix, undefined)
    const dot = prefix.lastIndexOf('.')
    return whole ?? (dot === -1 ? undefined : this.#healthy(prefix.slice(dot + 1), prefix.slice(0, dot)))
  }

  #healthy(serviceName: string, tag: string | undefined): RecordSet | undefined {
    const service = this.#catalog.service(serviceName)
    const cached = this.#cache.get(service)?.get(tag)
    if (cached !== undefined) return cached
    const instances = service.instances.filter(
      ({ health, tags }) =>
        health !== 'critical' && (tag === undefined || tags.some(each => each.toLowerCase() === tag)),
    )
    if (instances.length === 0) return undefined
    const set = recordsOf(instances, this.#datacenter)
    this.#cache.set(
      service,
      (this.#cache.get(service) ?? new Map<string | undefined, RecordSet>()).set(tag, set),
    )
    return set
  }

  #ofType({ A, AAAA, CNAME, SRV }: RecordSet, type: string): DnsRecord[] {
    if (type === 'SRV') return [...SRV]
    if (!['A', 'AAAA', 'ANY', 'CNAME'].includes(type)) return []
    // A name can have only one alias, and no address beside it.
    if (A.length + AAAA.length === 0 && CNAME.length > 0)
      return [CNAME[Math.floor(this.#random() * CNAME.length)]!]
    return type === 'A' ? [...A] : type === 'AAAA' ? [...AAAA] : type === 'ANY' ? [...A, ...AAAA] : []
  }
}

function optRecord(fields: Partial<OptAnswer>): Buffer {
  const defaults = { extendedRcode: 0, ednsVersion: 0, flags: 0, flag_do: false, options: [] }
  return encodeRecord({ name: '.', type: 'OPT', udpPayloadSize: MAX_UDP_BYTES, ...defaults, ...fields })
}
