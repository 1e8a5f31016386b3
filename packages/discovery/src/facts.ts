// The facts by which a consumer chooses or reaches an instance, and their spelling in interfaces that have no field for them.
// Those keep them in metadata, under the keys that Spring Cloud reads. docs/reference/rules/registry.md has the table.

import { isRecord } from '@conclave/core'

export type Metadata = Readonly<Record<string, string>>

interface Choice {
  readonly zone: string | null
  readonly weight: number
  readonly tags: readonly string[]
}

interface Ports {
  readonly port: number | null
  readonly sslPort: number | null
}

/** Spring parses a weight as Java's `int`. */
const MAX_WEIGHT = 2 ** 31 - 1

/** The facts that metadata state. The result has no field for the others. @internal */
export function factsIn({ zone, weight = '', tags }: Metadata): {
  zone?: string
  weight?: number
  tags?: string[]
} {
  return {
    ...(zone !== undefined && { zone }),
    ...(/^[1-9]\d{0,9}$/.test(weight) && { weight: Number(weight) }),
    ...(tags !== undefined && { tags: tags.split(',').flatMap(tag => tag.trim() || []) }),
  }
}

/** Adds the facts that differ from their defaults. The instance's own keys win. @internal */
export function metadataWith({ zone, weight, tags }: Choice, own: Metadata): Metadata {
  return {
    ...(zone !== null && { zone }),
    ...(weight !== 1 && { weight: String(Math.min(Math.ceil(weight), MAX_WEIGHT)) }),
    ...(tags.length > 0 && { tags: tags.join() }),
    ...own,
  }
}

/** The string fields of a payload, or those of its field `metadata`. */
export function metadataOf(payload: unknown): Metadata {
  if (!isRecord(payload)) return {}
  return stringFieldsOf(isRecord(payload['metadata']) ? payload['metadata'] : payload)
}

/** Leaves out `@class`, which Java takes for the type of the object. */
export function stringFieldsOf(value: unknown): Metadata {
  return Object.fromEntries(
    Object.entries(isRecord(value) ? value : {}).filter(
      (field): field is [string, string] => typeof field[1] === 'string' && field[0] !== '@class',
    ),
  )
}

/** Whether the instance has no plain port. Spring names a TLS port in both fields. @internal */
export function speaksOnlyTls({ port, sslPort }: Ports): boolean {
  return sslPort !== null && (!port || port === sslPort)
}

/** The port for interfaces that have only one. Most of their clients cannot learn of TLS, so the plain port wins. @internal */
export function singlePortOf({ port, sslPort }: Ports): number {
  return port || (sslPort ?? 0)
}

/** The facts of a registration with Consul. Spring Cloud Consul 2 writes its metadata as tags, such as `secure=true`. @internal */
export function factsFromConsul(service: {
  readonly port?: number | undefined
  readonly tags?: readonly string[] | undefined
  readonly meta?: Metadata | undefined
}): { sslPort: number | undefined; zone: string | undefined; weight: number | undefined } {
  const pairs = (service.tags ?? []).map(tag => tag.split('=')).filter(pair => pair.length === 2)
  const meta: Metadata = { ...(Object.fromEntries(pairs) as Metadata), ...service.meta }
  const { zone, weight } = factsIn(meta)
  return { sslPort: meta['secure']?.toLowerCase() === 'true' ? service.port : undefined, zone, weight }
}

/** Consul's `Meta` for an instance of another interface. @internal */
export function metadataForConsul(instance: Choice & Ports, own: Metadata): Metadata {
  return {
    ...metadataWith({ ...instance, tags: [] }, own),
    ...(speaksOnlyTls(instance) && { secure: 'true' }),
  }
}
