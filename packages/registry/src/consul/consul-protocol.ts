import { hasRaisedTokens } from '@conclave/recipes'
import type { HttpProtocol } from '../http/http-protocol.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { answerAnonymously } from './anonymous-reads.ts'
import { Router } from './api/router.ts'
import { kvRoutes } from './keys/kv-routes.ts'
import { SessionChecks } from './keys/session-checks.ts'
import { sessionRoutes } from './keys/session-routes.ts'
import { StoreReader } from './keys/store-reader.ts'
import { transactionRoute } from './keys/transaction-route.ts'
import { agentRoutes, statusRoutes } from './services/agent-routes.ts'
import { CatalogReader } from './services/catalog-reader.ts'
import { catalogRoutes, healthRoutes } from './services/catalog-routes.ts'
import { registrationRoutes } from './services/registration-routes.ts'
import { KeyStore } from './store/key-store.ts'

/** Consul's clients know a missing token as 403, and a missing quorum as 500, which they retry. */
const CONSUL_STATUS: ReadonlyMap<number, number> = new Map([
  [401, 403],
  [503, 500],
])

const HEARTBEAT = /^\/v1\/(?:agent\/check\/(?:pass|warn|fail|update)|session\/renew)\//

/** Consul's HTTP API. docs/reference/rules/consul.md lists what it supports. */
export async function consulProtocol(context: ProtocolContext): Promise<HttpProtocol> {
  const { zk, basePath, catalog, datacenter, logger } = context
  const store = new KeyStore(zk, `${basePath}.consul`, logger)
  try {
    await store.start()
  } catch (error) {
    await store.close()
    throw error
  }
  const sessionChecks = new SessionChecks(store, context)
  sessionChecks.start()
  const storeReader = new StoreReader(store, context)
  const catalogReader = new CatalogReader(catalog, () => hasRaisedTokens(zk))
  const routes = [
    ...healthRoutes(catalogReader, datacenter),
    ...catalogRoutes(catalogReader, datacenter),
    ...kvRoutes(store, storeReader),
    transactionRoute(store),
    ...sessionRoutes(store, storeReader, context),
    ...registrationRoutes(context),
    ...agentRoutes(context, catalogReader),
    ...statusRoutes(context),
  ]
  const router = new Router(routes, datacenter)
  return {
    tokenOf: ({ headers, query }) => headers['x-consul-token']?.toString() || query.get('token') || undefined,
    needs: ({ method, path }) => {
      if (method !== 'GET') return 'write'
      return path.startsWith('/v1/kv/') || path.startsWith('/v1/session/') ? 'read' : 'browse'
    },
    isHeartbeat: ({ path }) => HEARTBEAT.test(path),
    handle: request => router.answer(request),
    handleAnonymous: request => answerAnonymously(request, !catalog.isStale),
    refuse: (status, message) => ({
      status: CONSUL_STATUS.get(status) ?? status,
      headers: { 'Content-Type': 'text/plain; charset=utf-8' },
      body: message,
    }),
    close: () => {
      sessionChecks.close()
      return store.close()
    },
  }
}
