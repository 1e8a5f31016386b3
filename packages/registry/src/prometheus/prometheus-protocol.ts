import { formatEndpoint } from '@conclave/core'
import { singlePortOf, speaksOnlyTls, type CatalogInstance, type CatalogSnapshot } from '@conclave/discovery'
import type { Answer, HttpProtocol } from '../http/http-protocol.ts'
import { Refusal } from '../http/refusal.ts'
import type { ProtocolContext } from '../protocol-context.ts'

/** The HTTP service discovery of Prometheus: `GET /targets`, optionally with `service` and `tag`. */
export function prometheusProtocol({ catalog }: ProtocolContext): HttpProtocol {
  const everything = new WeakMap<CatalogSnapshot, Answer>()
  return {
    needs: () => 'browse',
    handle({ method, path, query }) {
      if (method !== 'GET' || path !== '/targets')
        throw new Refusal(404, `there is no ${method} ${path}: Prometheus finds its targets at GET /targets`)
      const unknown = [...query.keys()].find(name => name !== 'service' && name !== 'tag')
      if (unknown !== undefined)
        throw new Refusal(400, `there is no parameter ${unknown}: use service or tag`)
      const { current } = catalog
      const cached = query.size === 0 ? everything.get(current) : undefined
      if (cached !== undefined) return cached
      const names = new Set(query.getAll('service').map(name => name.toLowerCase()))
      const tags = [...new Set(query.getAll('tag').map(tag => tag.toLowerCase()))]
      const groups = (names.size === 0 ? current.services : [...names].map(name => catalog.service(name)))
        .flatMap(({ instances }) => instances)
        .filter(instance => tags.every(tag => instance.tags.some(own => own.toLowerCase() === tag)))
        .flatMap(targetGroupOf)
      const answer = {
        status: 200,
        headers: { 'Content-Type': 'application/json' },
        body: Buffer.from(JSON.stringify(groups)),
      }
      if (query.size === 0) everything.set(current, answer)
      return answer
    },
  }
}

/** Failing instances are targets, too, because monitoring must see them fail. An instance without a port is none. */
function targetGroupOf({
  serviceName,
  id,
  address,
  port,
  sslPort,
  health,
  tags,
  zone,
  meta,
}: CatalogInstance): object[] {
  const usedPort = singlePortOf({ port, sslPort })
  if (!usedPort) return []
  const labels = {
    ...(speaksOnlyTls({ port, sslPort }) && { __scheme__: 'https' }),
    __meta_conclave_service: serviceName,
    __meta_conclave_id: id,
    __meta_conclave_health: health,
    // With the outer commas, one regular expression matches a tag at any place.
    __meta_conclave_tags: `,${tags.join(',')},`,
    __meta_conclave_zone: zone ?? '',
    ...Object.fromEntries(
      Object.entries(meta).map(([key, value]) => [`__meta_conclave_meta_${key.replace(/\W/g, '_')}`, value]),
    ),
  }
  return [{ targets: [formatEndpoint({ host: address, port: usedPort })], labels }]
}
