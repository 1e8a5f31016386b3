import { Access } from '../contract/access.ts'
import { route, type Route } from '../http/route.ts'

/** Reports a client's permissions, so that the client offers only the allowed actions. */
export function accessRoutes(): readonly Route[] {
  return [
    route({
      method: 'GET',
      path: '/access',
      summary: 'Read whether this client may change something',
      result: Access,
      handle: ({ mayWrite }) => ({ mayWrite }),
    }),
  ]
}
