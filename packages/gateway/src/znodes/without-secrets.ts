import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { isClusterSecret } from '@conclave/cluster'

/** What the gateway needs to read znodes. */
export type Reader = Pick<ZooKeeper, 'getData' | 'getChildren' | 'getAcl' | 'walk'>

/** Hides the secrets of clusters. With a secret, a read-only client could run code on the nodes. */
export function withoutSecrets(zk: ZooKeeper): Reader {
  return {
    getData(path, options) {
      if (isClusterSecret(path)) return Promise.reject(new NoNodeError({ operation: 'getData', path }))
      return zk.getData(path, options)
    },
    getChildren: (path, options) => zk.getChildren(path, options),
    getAcl: (path, options) => zk.getAcl(path, options),
    walk: (path, options) => zk.walk(path, options),
  }
}
