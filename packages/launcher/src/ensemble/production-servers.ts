import { parseList, UsageError } from '@conclave/core'
import type { EnsembleServer } from './zoo-cfg.ts'

/** Names and IPv4 addresses. They also become names of folders. */
const HOST = /^[a-z\d]([a-z\d.-]*[a-z\d])?$/i

/** The usual port of ZooKeeper for clients with TLS. @internal */
export const SECURE_CLIENT_PORT = 2281

/** Reads a list such as `zk1,zk2,zk3`. Throws `UsageError` if these hosts cannot form an ensemble. @internal */
export function productionServers(hosts: string): readonly EnsembleServer[] {
  const names = parseList(hosts)
  const wrong = names.find(name => !HOST.test(name))
  if (wrong !== undefined) {
    throw new UsageError(`'${wrong}' is not the name of a host: write --hosts zk1,zk2,zk3, without ports`)
  }
  const twice = names.find((name, i) => names.indexOf(name) !== i)
  if (twice !== undefined)
    throw new UsageError(`--hosts names ${twice} twice: each server needs its own host`)
  if (names.length < 3) {
    throw new UsageError('an ensemble needs at least 3 hosts: with fewer, it stops when one of them dies')
  }
  return names.map((host, i) => ({
    id: i + 1,
    host,
    clientPort: 2181,
    quorumPort: 2888,
    electionPort: 3888,
  }))
}
